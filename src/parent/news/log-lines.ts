/** Pure functions that format the more complex log lines. */

import { type Level, pino } from 'pino'
import type { HeldConnection, KillReason, ToldEffect } from '../../core/events.js'
import { reasonOf } from '../../errors.js'
import type { OutputLine } from '../kids/kid-output.js'
import type { KidEnd } from '../kids/kid-process.js'
import { escapeUnseen, sanitizeLine } from '../kids/sanitize.js'
import type { Remains } from '../kids/spawn/spawned-process.js'
import type { Occupation } from '../loop/attached.js'
import type { Pause } from '../loop/pauses.js'

/** A log line: the level, then pino's arguments. */
export type LogLine = readonly [level: Level, fields: object, text: string]

/** The reported effect of one type. */
export type NewsOf<Type extends ToldEffect['type']> = ToldEffect & { readonly type: Type }

/**
 * What the log shows about a kid: its age in milliseconds, its connections, its label and its
 * activity.
 */
export interface KidRecord extends Occupation {
  readonly pid: number | undefined
  readonly age: number
  readonly wasUp: boolean
  readonly held: number
  readonly label: string
  /** The activity of the process, as a phrase that completes "it was". */
  readonly was: string
}

/** The log line for a kill: the reason, and what the kid was doing. */
export function killLine({ kid, reason, detail }: NewsOf<'kill'>, killed: KidRecord): LogLine {
  const { pid, age, held, label, missed = '' } = killed
  const at = label === '' || detail.includes(label) ? '' : `, at: ${label}`
  const stuck = `${at}${wordsFor(killed)}${reason === 'hangs' ? missed : ''}`
  const doing = ofStuckKids.has(reason) ? stuck : at
  const fields = { kid, kidPid: pid, reason, age, held, label, ...stackOf(killed) }
  // A kid that is still starting has no connections to lose, so this is not a warning.
  const level = reason === 'stop timeout' && !killed.wasUp ? 'info' : 'warn'
  return [level, fields, `killed kid ${kid}: ${reason}: ${detail}${doing}`]
}

/** The log line for a blocked kid, with what it is doing. */
export function blockedLine({ kid, lasted }: NewsOf<'blocked'>, blocked: KidRecord): LogLine {
  const { pid, held, label } = blocked
  const at = label === '' ? '' : `, at: ${label}`
  const doing = `${at}${wordsFor(blocked)}`
  const fields = { kid, kidPid: pid, lasted: Math.round(lasted), held, label, ...stackOf(blocked) }
  const seconds = Math.round(lasted / 1_000)
  return [
    'warn',
    fields,
    `kid ${kid} is blocked: its event loop has not run for ${seconds} s${doing}`,
  ]
}

/** Formats a duration as seconds with one decimal. */
export function seconds(milliseconds: number): string {
  return `${(milliseconds / 1_000).toFixed(1)} s`
}

/** A message suffix that describes what a kid was doing: whether it was running, and where. */
export function wordsFor({ was, where = '' }: Pick<KidRecord, 'was' | 'where'>): string {
  const doing = [was, where].filter((each) => each !== '').join(', ')
  return doing === '' ? '' : `; it was ${doing}`
}

/** The `stack` log field, if there is a stack. */
export function stackOf({ stack = [] }: Occupation): Pick<Occupation, 'stack'> {
  return stack.length === 0 ? {} : { stack }
}

/** Kill reasons for which the log adds what the kid was doing instead of responding. */
const ofStuckKids: ReadonlySet<KillReason> = new Set([
  'accept timeout',
  'ready timeout',
  'connection timeout',
  'hangs',
  'stop timeout',
  'reads nothing',
  'quick stop',
])

/**
 * The log line for the connections lost with a dead kid. A kid with an open order may have accepted
 * more. During a stop, losses are expected (a quick stop, or a timeout), so the level is info.
 */
export function lossLine(news: NewsOf<'lost'>, isStopping: boolean): LogLine {
  const { kid, lost, idle, unanswered, label } = news
  const notAnswered = 'from an unanswered order'
  const more = unanswered === 0 ? '' : `, and possibly ${unanswered} more, ${notAnswered}`
  const resting = idle === 0 ? '' : `, ${idle} of them idle`
  const losses =
    lost === 0
      ? `possibly ${connections(unanswered)} lost, ${notAnswered}`
      : `${connections(lost)} lost${resting}${more}`
  const at = label === '' ? '' : `, at: ${label}`
  const level = isStopping ? 'info' : 'error'
  return [level, { kid, lost, idle, unanswered }, `kid ${kid} died: ${losses}${at}`]
}

/** Formats a count as "1 connection" or "N connections". */
export function connections(count: number): string {
  return `${count} connection${count === 1 ? '' : 's'}`
}

/** A kid that has exited. */
export interface EndedKid {
  readonly kid: number
  readonly pid: number | undefined
  readonly end: KidEnd
  /** What the kid was doing for its clients; empty if unknown. */
  readonly label?: string
}

/**
 * The log line for a kid's exit. A clean or requested exit is at level debug, because its reason
 * was already logged.
 */
export function endLine({ kid, pid, end, label = '' }: EndedKid): LogLine {
  const { code, signal, spawnError, asked, left } = end
  const who = { kid, kidPid: pid }
  if (spawnError !== undefined) {
    return ['error', who, `kid ${kid} could not be spawned: ${reasonOf(spawnError)}`]
  }
  if (left !== undefined) return ['error', who, `kid ${kid} ${describeRemains(left, pid)}`]
  if (code === 0 || asked === true) return ['debug', who, `kid ${kid} has gone`]
  const doing = label === '' ? '' : `, at: ${label}`
  return ['warn', { ...who, code, signal, label }, `kid ${kid} ended ${describeEnd(end)}${doing}`]
}

/** Describes a kid's exit, as a phrase that follows "ended". */
export function describeEnd({ code, signal, spawnError, left, outOfMemory }: KidEnd): string {
  if (spawnError !== undefined) return `before it started: ${reasonOf(spawnError)}`
  if (left !== undefined) return 'with an unknown exit status'
  if (outOfMemory === true) return `by ${signal} from the kernel: memory ran out`
  return signal === null ? `with exit code ${code}` : `by ${signal}`
}

function describeRemains({ tracer, lives }: Remains, pid: number | undefined): string {
  const why = tracer === undefined ? '' : `: process ${tracer} is tracing it`
  return lives === undefined
    ? `is dead, but ${pid} stays a zombie${why}`
    : `was killed, but process ${pid} does not end${why}; goes on without it`
}

/** The log line for what a stop is waiting for. `oldest` are the longest-running connections. */
export function waitingLine(kids: number, oldest: readonly HeldConnection[]): LogLine {
  const each = oldest.map(({ kid, age, label }) => {
    const doing = label === '' ? '' : `: ${label}`
    return `kid ${kid}, ${Math.round(age / 1_000)} s${doing}`
  })
  const what = each.length === 0 ? '' : `; the oldest connections: ${each.join('; ')}`
  return ['info', { kids }, `waits for ${kids} ${kids === 1 ? 'kid' : 'kids'} to finish${what}`]
}

/** The log line for a parent that resumes after a pause. */
export function pauseLine({ lasted, ran }: Pause): LogLine {
  const seconds = (lasted / 1_000).toFixed(1)
  const why = ran
    ? 'something in this process blocked its event loop'
    : 'this process was suspended or starved of CPU'
  return ['warn', { lasted: Math.round(lasted) }, `goes on after ${seconds} s: ${why}`]
}

/** pino's level names by number, and its numbers by name. */
const { labels, values } = pino.levels
const numbered = labels as Record<string, Level>
/** The levels of other loggers: bunyan uses pino's numbers, and winston the npm or syslog names. */
const named: Record<string, Level> = {
  ...numbered,
  ...{ silly: 'trace', trace: 'trace', debug: 'debug', verbose: 'debug', http: 'debug' },
  ...{ info: 'info', notice: 'info', warn: 'warn', warning: 'warn', error: 'error', err: 'error' },
  ...{ fatal: 'fatal', crit: 'fatal', critical: 'fatal', alert: 'fatal', emerg: 'fatal' },
}

/**
 * Converts a line of a kid's output into a log line. A JSON log record keeps its fields. `server`
 * is the server's name, which a kid cannot override.
 */
export function outputLine(
  kid: number,
  { stream, text, colored = text }: OutputLine,
  server?: string,
  hasColors = false,
): LogLine {
  const usual = stream === 'stderr' ? 'warn' : 'info'
  const record = text.startsWith('{"') ? parseRecord(text, hasColors) : undefined
  const said = record?.level
  // Only pino records keep a low level. Others get at least their stream's level, so that
  // `logLevel` shows them like any other output.
  const isOfPino = typeof said === 'number' && text.startsWith('{"level":')
  const level = (isOfPino ? numbered : named)[String(said).toLowerCase()]
  if (record === undefined || level === undefined) {
    return [usual, { kid, stream }, hasColors ? colored : text]
  }
  const { message, msg = message } = record
  for (const name of ofTheLog) delete record[name]
  if (msg === message) delete record.message
  if (server !== undefined) delete record.name
  const shown = isOfPino || Number(values[level]) > Number(values[usual]) ? level : usual
  return [shown, { ...record, kid, stream }, typeof msg === 'string' ? msg : '']
}

/**
 * The fields that identify when and by whom a line was written. A kid's values for them are not
 * trusted.
 */
const ofTheLog = ['level', 'time', 'pid', 'hostname', 'kid', 'stream', 'msg'] as const

function parseRecord(text: string, hasColors: boolean): Record<string, unknown> | undefined {
  try {
    // JSON.parse may decode escaped control characters, so escape them again. Stack traces keep
    // their newlines.
    return JSON.parse(text, (key, value) => {
      if (typeof value === 'string') {
        const lines = key === 'msg' ? [value] : value.split('\n')
        const colors = hasColors && key !== 'level' ? 'keep' : 'strip'
        return lines.map((line) => sanitizeLine(line, colors)).join('\n')
      }
      if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
      return Object.fromEntries(
        Object.entries(value).map(([name, inner]) => [escapeUnseen(name), inner]),
      )
    }) as Record<string, unknown>
  } catch {
    return undefined
  }
}
