/** Pure functions that parse, filter and format the lines of a log. */

import { logEvents } from '../../common/log-events.js'
import { formatRecordLines } from '../../features/monitoring/logs/record-text.js'
import {
  escapeInvisibleCharacters,
  escapeInvisibleInJson,
  sanitizeLine,
} from '../../parent/kids/sanitize.js'
import { type JsonObject, parseJsonObject } from '../../parent/reporting/json-object.js'

/** pino's levels. */
export const levelsByName: Readonly<Record<string, number>> = {
  trace: 10,
  debug: 20,
  info: 30,
  warn: 40,
  error: 50,
  fatal: 60,
}

const namesByLevel = new Map(Object.entries(levelsByName).map(([name, level]) => [level, name]))

/** One line of a log file. */
export interface LogEntry {
  readonly line: string
  /** Epoch milliseconds. An estimate if there are no `fields`. */
  readonly time: number
  /** Undefined for output that has bypassed the logger, such as a crash of the parent. */
  readonly fields: Readonly<JsonObject> | undefined
}

const ownEvents: ReadonlySet<unknown> = new Set(logEvents)

/** The range of `Date`. */
const maxDateMs = 8.64e15

/** `estimatedTime` is used if the line is not a log record. */
export function parseEntry(line: string, estimatedTime: number): LogEntry {
  // Undefined for plain text, and for a line that a full disk has cut short.
  const fields = parseJsonObject(line)
  const time = fields !== undefined && 'level' in fields ? fields.time : undefined
  return typeof time === 'number' && Math.abs(time) <= maxDateMs
    ? { line, time, fields }
    : { line, time: estimatedTime, fields: undefined }
}

/** Output that has bypassed the logger passes every filter, because it may explain a crash. */
export function meetsMinLevel({ fields }: LogEntry, minLevel: number): boolean {
  return fields === undefined || numericLevelOf(fields) >= minLevel
}

/**
 * Several servers may share a file. Only what preforkd has logged tells which one it is about: in a
 * record that an app has written with `kidOutput: 'raw'`, `name` is that of the app's logger.
 */
export function isAboutOtherServer({ fields }: LogEntry, serverName: string): boolean {
  if (fields === undefined) return false
  const { name, event, stream, msg } = fields
  const isKidOutput = fields.kid !== undefined && (stream === 'stdout' || stream === 'stderr')
  if (!isKidOutput && !ownEvents.has(event)) return false
  if (name !== undefined) return name !== serverName
  // A supervisor's lines about a server begin with its name.
  return typeof msg !== 'string' || !msg.startsWith(`${serverName} `)
}

/** With `logSeverity`, the level is a word. */
function numericLevelOf({ level }: Readonly<JsonObject>): number {
  if (typeof level === 'number') return level
  const isName = typeof level === 'string' && Object.hasOwn(levelsByName, level)
  return isName ? (levelsByName[level] as number) : 30
}

/** One JSON object. A log record keeps its text, except that invisible characters are escaped. */
export function formatAsJson({ line, fields }: LogEntry): string {
  return `${escapeInvisibleInJson(fields === undefined ? JSON.stringify({ msg: line }) : line)}\n`
}

/** How to show an entry to people. */
interface EntryStyle {
  /** Names the server, if the output has several. */
  readonly label: string
  readonly hasColors: boolean
  readonly hasServerName: boolean
}

export function formatHumanReadable(entry: LogEntry, style: EntryStyle): string {
  const { line, time, fields } = entry
  const { label, hasColors, hasServerName } = style
  const labelPrefix = label === '' ? '' : `${escapeInvisibleCharacters(label)} `
  if (fields === undefined) return `${labelPrefix}${sanitizeLine(line, 'strip')}\n`
  const level = numericLevelOf(fields)
  const colorize = (code: number, part: string) =>
    hasColors ? `\x1b[${code}m${part}\x1b[0m` : part
  const levelText = colorize(
    level >= 50 ? 31 : level >= 40 ? 33 : 2,
    `${namesByLevel.get(level) ?? level}`.padEnd(5),
  )
  const prefix = `${colorize(2, formatLocalTime(time))} ${levelText} ${labelPrefix}`
  const lines = formatRecordLines(fields, { colors: 'strip', hasServerName })
  // Each line of a kid's record stands alone, like the lines of its plain output.
  return `${prefix}${lines.join(fields.stream === undefined ? '\n' : `\n${prefix}`)}\n`
}

/** The lines of a large log share their seconds. */
let lastSecond = { second: Number.NaN, text: '' }

function formatLocalTime(time: number): string {
  const second = Math.floor(time / 1_000)
  if (second !== lastSecond.second) lastSecond = { second, text: formatDate(new Date(time)) }
  return lastSecond.text
}

function formatDate(date: Date): string {
  const pad = (number: number) => `${number}`.padStart(2, '0')
  const day = `${date.getFullYear()}-${pad(date.getMonth() + 1)}-${pad(date.getDate())}`
  return `${day} ${pad(date.getHours())}:${pad(date.getMinutes())}:${pad(date.getSeconds())}`
}
