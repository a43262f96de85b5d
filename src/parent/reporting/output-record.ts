/**
 * Turns a line of a kid's output into a log record. The line is data: a client may have chosen it.
 */

import { type Level, type Logger, pino } from 'pino'
import type { OutputLine } from '../kids/kid-output.js'
import { sanitizeLine, stripColors } from '../kids/sanitize.js'
import { type JsonObject, parseJsonObject, stringifyWithBigints } from './json-object.js'

/** pino's and bunyan's numbers, and the names of winston, syslog and Google Cloud. */
const levelAliases: Readonly<Record<Level, readonly unknown[]>> = {
  trace: [10, '10', 'trace', 'silly'],
  debug: [20, '20', 'debug', 'verbose', 'http'],
  info: [30, '30', 'info', 'notice'],
  warn: [40, '40', 'warn', 'warning'],
  error: [50, '50', 'error', 'err'],
  fatal: [60, '60', 'fatal', 'crit', 'critical', 'alert', 'emerg', 'emergency'],
}
const levels = Object.keys(levelAliases) as Level[]

/** The fields that say when and by whom a line was written. A kid's values are not trusted. */
const reservedFields = new Set(['level', 'time', 'pid', 'hostname', 'kid', 'stream', 'msg'])
/** Keeps a field of the app whose name is taken. */
const renamedFieldPrefix = 'app_'

/**
 * Converts any line, and never throws. A JSON object keeps its fields, and everything else becomes
 * the message. `server` is the server's name, which a kid cannot override. An `event` is the kid's
 * own, and is not added or changed: `stream` shows that the line is not the parent's. A user's
 * logger may add a `hostname` itself, so `keepsHostname` is only for preforkd's own log.
 */
export function outputLogLine(
  kid: number,
  { stream, text, coloredText = text, unsanitizedText = text }: OutputLine,
  server?: string,
  hasColors = false,
  keepsHostname = false,
): readonly [level: Level, fields: object, text: string] {
  const streamLevel = stream === 'stderr' ? 'warn' : 'info'
  const colors = hasColors ? 'keep' : 'strip'
  const isUnchanged = unsanitizedText === text
  const json = isUnchanged || !text.startsWith('{') ? text : stripColors(unsanitizedText)
  // If sanitizing has not changed the line, only these JSON escapes can hide anything from it.
  // Tabs are allowed, and stack traces keep their newlines.
  const isClean = isUnchanged && !(json.includes('\\') && /\\[ubfr]/.test(json))
  const record = parseJsonObject(json, isClean ? undefined : (each) => sanitizeLines(each, colors))
  if (record === undefined) return [streamLevel, { kid, stream }, hasColors ? coloredText : text]

  const namedLevel = parseLevel(record.level)
  const appLevel = namedLevel ?? parseLevel(record.severity) ?? parseLevel(record['log.level'])
  const isPinoOrBunyan = namedLevel !== undefined && typeof record.level === 'number'
  // Only pino records keep a low level. Others get at least their stream's level, so that
  // `logLevel` shows them like any other output.
  const minLevel = isPinoOrBunyan && json.startsWith('{"level":') ? 'trace' : streamLevel
  const level =
    appLevel !== undefined && levels.indexOf(appLevel) > levels.indexOf(minLevel)
      ? appLevel
      : minLevel
  const message = [record.msg, record.message].find((each) => typeof each === 'string') ?? ''

  const fields: JsonObject = {}
  for (const name of Object.keys(record)) {
    // Drop only what the log line says anyway.
    const isRepeated =
      (name === 'level' && namedLevel === level) ||
      (name === 'msg' && typeof record.msg === 'string') ||
      (isPinoOrBunyan && (name === 'time' || name === 'pid' || name === 'hostname'))
    if (!isRepeated) fields[findUnusedFieldName(name, record, server)] = record[name]
  }
  if (keepsHostname && isPinoOrBunyan && typeof record.hostname === 'string')
    fields.hostname = record.hostname
  fields.kid = kid
  fields.stream = stream
  return [level, fields, message.replaceAll('\n', '\\x0a')]
}

/**
 * Returns a logger for the records of `outputLogLine`. It has no serializers: they expect live
 * objects, and would turn the `err.type` of a record into "Object", or throw.
 */
export function createOutputLogger(logger: Logger): Logger {
  const names = Object.keys(Reflect.get(logger, pino.symbols.serializersSym) ?? {})
  const serializers = Object.fromEntries(names.map((name) => [name, (value: unknown) => value]))
  const child = logger.child({}, { serializers })
  replaceFallbackStringifier(child)
  return child
}

/**
 * If JSON.stringify throws, as it does for a bigint, pino falls back to a function that keeps only
 * 5 levels and 100 items. A child logger has no option for that. Higher limits for the whole logger
 * would let a circular error from a hook grow without bound.
 */
function replaceFallbackStringifier(child: Logger): void {
  const { description } = pino.symbols.stringifySafeSym
  for (let owner: object | null = child; owner !== null; owner = Object.getPrototypeOf(owner)) {
    // The user's own logger may come from another copy of pino, which has other symbols.
    const key = Object.getOwnPropertySymbols(owner).find((key) => key.description === description)
    if (key === undefined) continue
    const original: (value: unknown) => string = Reflect.get(owner, key)
    Reflect.set(child, key, (value: unknown) => {
      try {
        return stringifyWithBigints(value)
      } catch {
        // The user's `mixin` has added a circular object.
        return original(value)
      }
    })
    return
  }
}

function parseLevel(value: unknown): Level | undefined {
  const spelling = typeof value === 'string' ? stripColors(value).toLowerCase() : value
  return levels.find((level) => levelAliases[level].includes(spelling))
}

function findUnusedFieldName(name: string, record: JsonObject, server: string | undefined): string {
  const isTaken =
    reservedFields.has(name) ||
    (name === 'name' && server !== undefined) ||
    // pino looks each name up in plain objects, and would call `constructor` as a serializer.
    name in Object.prototype ||
    // pino takes an object with these three for a request, and drops its other fields.
    (name === 'socket' && 'method' in record && 'headers' in record)
  if (!isTaken) return name
  let freeName = renamedFieldPrefix + name
  while (freeName in record) freeName = renamedFieldPrefix + freeName
  return freeName
}

function sanitizeLines(text: string, colors: 'keep' | 'strip'): string {
  if (!text.includes('\n')) return sanitizeLine(text, colors)
  return text
    .split('\n')
    .map((line) => sanitizeLine(line, colors))
    .join('\n')
}
