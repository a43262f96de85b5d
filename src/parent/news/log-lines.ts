/** The lines of the log that are more than one plain sentence. Each is a pure function of what has happened. */

import { type Level, pino } from 'pino'
import type { HeldConnection, KillReason, ToldEffect } from '../../core/events.js'
import { reasonOf } from '../../errors.js'
import type { OutputLine } from '../kids/kid-output.js'
import type { KidEnd } from '../kids/kid-process.js'
import { escapeUnseen, sanitizeLine } from '../kids/sanitize.js'
import type { Remains } from '../kids/spawn/spawned-process.js'
import type { Occupation } from '../loop/attached.js'
import type { Pause } from '../loop/pauses.js'

/** A line of the log, in the order in which pino takes it. */
export type LogLine = readonly [level: Level, fields: object, text: string]

/** News of one type. */
export type NewsOf<Type extends ToldEffect['type']> = ToldEffect & { readonly type: Type }

/** A kid of which the log tells: its age in milliseconds, its connections, its label, and what it was doing. */
export interface KidRecord extends Occupation {
  readonly pid: number | undefined
  readonly age: number
  readonly wasUp: boolean
  readonly held: number
  readonly label: string
  /** What its process did, in words that follow "it was". */
  readonly was: string
}

/** Says why a kid is killed, and what it had. */
export function killLine({ kid, reason, detail }: NewsOf<'kill'>, killed: KidRecord): LogLine {
  const { pid, age, held, label, missed = '' } = killed
  const at = label === '' || detail.includes(label) ? '' : `, at: ${label}`
  const stuck = `${at}${wordsFor(killed)}${reason === 'hangs' ? missed : ''}`
  const doing = ofStuckKids.has(reason) ? stuck : at
  const fields = { kid, kidPid: pid, reason, age, held, label, ...stackOf(killed) }
  // A stop need not wait for a kid that is still starting: nothing is lost.
  const level = reason === 'stop timeout' && !killed.wasUp ? 'info' : 'warn'
  return [level, fields, `killed kid ${kid}: ${reason}: ${detail}${doing}`]
}

/** Says that a kid is blocked, and what it does. */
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

/** Writes a duration. */
export function seconds(milliseconds: number): string {
  return `${(milliseconds / 1_000).toFixed(1)} s`
}

/** What a kid was doing, to be added to a sentence: whether it ran, and where. */
export function wordsFor({ was, where = '' }: Pick<KidRecord, 'was' | 'where'>): string {
  const doing = [was, where].filter((each) => each !== '').join(', ')
  return doing === '' ? '' : `; it was ${doing}`
}

/** The field of the log for the stack, if there is one. */
export function stackOf({ stack = [] }: Occupation): Pick<Occupation, 'stack'> {
  return stack.length === 0 ? {} : { stack }
}

/** Whoever reads of these wants to know what the kid did instead. */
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
 * Says how many connections a death has cost. If the kid had an open order, it may or may not have accepted more. Losses
 * are expected in a quick stop, or if a stop takes too long.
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

/** Says a number of connections. */
export function connections(count: number): string {
  return `${count} connection${count === 1 ? '' : 's'}`
}

/** How a kid ended. */
export interface EndedKid {
  readonly kid: number
  readonly pid: number | undefined
  readonly end: KidEnd
  /** What it was doing for its clients; empty if that is not known. */
  readonly label?: string
}

/** If the kid left as it should, or by a signal of ours, this is at level debug: the reason was already logged. */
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

/** Says how a kid ended, in words that follow "ended". */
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

/** Says what a stop waits for. `oldest` are the connections that kids have had for longest. */
export function waitingLine(kids: number, oldest: readonly HeldConnection[]): LogLine {
  const each = oldest.map(({ kid, age, label }) => {
    const doing = label === '' ? '' : `: ${label}`
    return `kid ${kid}, ${Math.round(age / 1_000)} s${doing}`
  })
  const what = each.length === 0 ? '' : `; the oldest connections: ${each.join('; ')}`
  return ['info', { kids }, `waits for ${kids} ${kids === 1 ? 'kid' : 'kids'} to finish${what}`]
}

/** Says that the parent goes on after a pause. */
export function pauseLine({ lasted, ran }: Pause): LogLine {
  const seconds = (lasted / 1_000).toFixed(1)
  const why = ran
    ? 'something in this process blocked its event loop'
    : 'this process was suspended or starved of CPU'
  return ['warn', { lasted: Math.round(lasted) }, `goes on after ${seconds} s: ${why}`]
}

/** The levels of pino by number, for lines from a kid's own logger; and the numbers by name. */
const { labels, values } = pino.levels
const numbered = labels as Record<string, Level>
/** What other loggers write: bunyan numbers as pino, winston the words of npm or of syslog. */
const named: Record<string, Level> = {
  ...numbered,
  ...{ silly: 'trace', trace: 'trace', debug: 'debug', verbose: 'debug', http: 'debug' },
  ...{ info: 'info', notice: 'info', warn: 'warn', warning: 'warn', error: 'error', err: 'error' },
  ...{ fatal: 'fatal', crit: 'fatal', critical: 'fatal', alert: 'fatal', emerg: 'fatal' },
}

/**
 * A line that a kid has written. If it is a record of a logger, its fields are kept. `server` is the server's name in each line; a
 * kid cannot change it.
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
  // A record of pino. What others have written is to be seen at `logLevel` as any other line is, so it has the usual level at least.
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

/** These fields say when and by whom a line was written. A kid's own values for them are not trusted. */
const ofTheLog = ['level', 'time', 'pid', 'hostname', 'kid', 'stream', 'msg'] as const

function parseRecord(text: string, hasColors: boolean): Record<string, unknown> | undefined {
  try {
    // JSON.parse may bring back escaped control characters, so escape them again. Stack traces keep their line ends.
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
