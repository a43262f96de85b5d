/** Pure functions that format the more complex log lines. */

import { firstLineOfError } from '../../common/errors.js'
import { pluralize } from '../../common/format.js'
import type { LogEvent, LogFields } from '../../common/log-events.js'
import type { KidEnding, KillReason, OldConnection, ReportedEffect } from '../../core/events.js'
import { isFailure } from '../../core/kids/ending.js'
import { hasClients } from '../../options/listen-address.js'
import type { Options } from '../../options/registry.js'
import { PARKED_SEQ } from '../../protocol/limits.js'
import type { KidExit } from '../kids/kid-process.js'
import type { UnreapedProcess } from '../kids/spawn/spawned-process.js'
import type { KidActivity } from '../loop/features.js'
import type { Pause } from '../loop/pauses.js'

/** One of the parent's own log lines: the level, then pino's arguments. */
export type LogLine = readonly [
  level: 'trace' | 'debug' | 'info' | 'warn' | 'error',
  fields: LogFields,
  text: string,
]

/** The reported effect of one type. */
export type ReportedEffectOf<Type extends ReportedEffect['type']> = ReportedEffect & {
  readonly type: Type
}

/**
 * What the log shows about a kid: its age in milliseconds, its connections, its label and its
 * activity.
 */
export interface KidLogInfo extends KidActivity {
  readonly pid: number | undefined
  readonly ageMs: number
  readonly wasUp: boolean
  readonly hasShutdownCode?: boolean
  readonly usedSlots: number
  /** By how much the oldest connection's timeout was extended. NaN if that timeout is off. */
  readonly extensionMs?: number
  readonly label: string
  /** The activity of the process, as a phrase that completes "it was". */
  readonly processSummary: string
}

/** The trace line for an order. */
export function orderLogLine(order: ReportedEffectOf<'order'>): LogLine {
  const { kid, seq, listener, count, isStanding } = order
  const text = `order ${seq} to kid ${kid}: accept ${formatConnections(count)}${isStanding ? ' as slots become free' : ''}`
  return ['trace', { event: 'order.sent', kid, seq, listener, count }, text]
}

/** The trace line for a status, if that answers an order or frees its slots. */
export function statusLogLine(effect: ReportedEffectOf<'statusReceived'>): LogLine | undefined {
  const { kid, status } = effect
  if (!('seq' in status && 'count' in status) || status.seq === PARKED_SEQ) return undefined
  const { type, seq, count } = status
  const text = `kid ${kid} on order ${seq}: ${type} ${count}${type === 'failed' ? ` ${status.code}` : ''}`
  return ['trace', { event: 'order.status_received', kid, seq, status: type, count }, text]
}

/** The log line for a kill: the reason, and what the kid was doing. */
export function killLogLine(
  { kid, reason, detail }: ReportedEffectOf<'kill'>,
  killedKid: KidLogInfo,
  killChildren: 'on' | 'off',
): LogLine {
  const { pid, ageMs, usedSlots, label, missingStackReason = '', extensionMs = 0 } = killedKid
  const labelSuffix = label === '' || detail.includes(label) ? '' : `, at: ${label}`
  const stuckDetail = `${labelSuffix}${describeActivity(killedKid)}${reason === 'hangs' ? missingStackReason : ''}`
  const activity = killReasonsOfStuckKids.has(reason) ? stuckDetail : labelSuffix
  const extension =
    reason === 'connection timeout' && extensionMs >= 1
      ? `; connectionTimeout was extended by ${Math.round(extensionMs)} ms, in which the kid waited for a CPU or was paused`
      : ''
  const hint =
    killChildren === 'off' && killReasonsOfRunawayJobs.has(reason)
      ? '; any child processes keep running, unless you set killChildren'
      : ''
  const fields = {
    kid,
    kidPid: pid,
    reason,
    age: ageMs,
    held: usedSlots,
    label,
    ...stackField(killedKid),
  }
  // A kid that is still starting has no connections, so it can lose only its shutdown code.
  const isHarmless = reason === 'stop timeout' && !killedKid.wasUp && !killedKid.hasShutdownCode
  const level = isHarmless ? 'info' : 'warn'
  return [
    level,
    { event: 'kid.killed', ...fields },
    `killed kid ${kid}: ${reason}: ${detail}${activity}${extension}${hint}`,
  ]
}

/** The log line for a blocked kid, with what it is doing. */
export function blockedLogLine(
  { kid, lasted }: ReportedEffectOf<'blocked'>,
  blockedKid: KidLogInfo,
): LogLine {
  const { pid, usedSlots, label } = blockedKid
  const labelSuffix = label === '' ? '' : `, at: ${label}`
  const activity = `${labelSuffix}${describeActivity(blockedKid)}`
  const fields = {
    kid,
    kidPid: pid,
    lasted: Math.round(lasted),
    held: usedSlots,
    label,
    ...stackField(blockedKid),
  }
  const seconds = Math.round(lasted / 1_000)
  return [
    'warn',
    { event: 'kid.blocked', ...fields },
    `kid ${kid} is blocked: its event loop has not run for ${seconds} s${activity}`,
  ]
}

/** A message suffix that describes what a kid was doing: whether it was running, and where. */
export function describeActivity({
  processSummary,
  stackSummary = '',
}: Pick<KidLogInfo, 'processSummary' | 'stackSummary'>): string {
  const activity = [processSummary, stackSummary].filter((each) => each !== '').join(', ')
  return activity === '' ? '' : `; it was ${activity}`
}

/** The `stack` log field, if there is a stack. */
export function stackField({ stack = [] }: KidActivity): Pick<KidActivity, 'stack'> {
  return stack.length === 0 ? {} : { stack }
}

/** These kills are meant to end a job, which may go on in a child process. */
const killReasonsOfRunawayJobs: ReadonlySet<KillReason> = new Set([
  'connection timeout',
  'hangs',
  'memory limit',
])

/** Kill reasons for which the log adds what the kid was doing instead of responding. */
const killReasonsOfStuckKids: ReadonlySet<KillReason> = new Set([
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
 *
 * `activeAtCleanExit` is set if the kid was draining and has exited with code 0. That is no death,
 * and deserves a warning only if clients were waiting for a response.
 */
export function lostConnectionsLogLine(
  effect: ReportedEffectOf<'lost'>,
  isStopping: boolean,
  activeAtCleanExit?: number,
): LogLine {
  const { kid, lost, idle, unanswered, label } = effect
  const notAnswered = 'from an unanswered order'
  const unansweredSuffix =
    unanswered === 0 ? '' : `, and possibly ${unanswered} more, ${notAnswered}`
  const idlePart = idle === 0 ? '' : `, ${idle} of them idle`
  const losses =
    lost === 0
      ? `possibly ${formatConnections(unanswered)} lost, ${notAnswered}`
      : `${formatConnections(lost)} lost${idlePart}${unansweredSuffix}`
  const labelSuffix = label === '' ? '' : `, at: ${label}`
  const fields = { event: 'connections.lost', kid, lost, idle, unanswered } as const
  if (activeAtCleanExit === undefined)
    return [isStopping ? 'info' : 'error', fields, `kid ${kid} died: ${losses}${labelSuffix}`]
  if (activeAtCleanExit === 0)
    return ['info', fields, `kid ${kid} exited during its drain: ${losses}`]
  const level = isStopping ? 'info' : 'warn'
  return [level, fields, `kid ${kid} exited during its drain: ${losses}${labelSuffix}`]
}

/** Formats a count as "1 connection" or "N connections". */
export function formatConnections(count: number): string {
  return pluralize(count, 'connection')
}

/** A kid that has exited. */
export interface ExitedKid {
  readonly kid: number
  readonly pid: number | undefined
  readonly exit: KidExit
  readonly ending: KidEnding
  /** What the kid was doing for its clients; empty if unknown. */
  readonly label?: string
}

/**
 * The log line for a kid's exit. It is at level debug if another line gives the reason: for a drain
 * or a kill, and for a kid that finishes and is not restarted.
 */
export function exitLogLine(
  { kid, pid, exit, ending, label = '' }: ExitedKid,
  options: Pick<Options, 'autoRestart' | 'listen'>,
): LogLine {
  const { code, signal, spawnError, wasRequested, unreaped } = exit
  const logLine = (level: LogLine[0], event: LogEvent, text: string, fields = {}): LogLine => [
    level,
    { event, kid, kidPid: pid, ...fields },
    `kid ${kid} ${text}`,
  ]
  if (spawnError !== undefined) {
    const text = `could not be spawned: ${firstLineOfError(spawnError)}`
    return logLine('error', 'kid.spawn_failed', text)
  }
  if (unreaped !== undefined)
    return logLine('error', 'kid.unreaped', describeUnreapedProcess(unreaped, pid))
  if (ending === 'finished' && options.autoRestart !== 'off') {
    const hint =
      options.autoRestart === 'on' && !hasClients(options)
        ? ": it looks like a worker, so it is restarted; set autoRestart to 'always' if it is one, or to 'off' for a script"
        : ''
    const text = `has exited with code 0, although preforkd had not asked it to${hint}`
    return logLine('info', 'kid.finished', text)
  }
  if (!isFailure(ending) || wasRequested === true)
    return logLine('debug', 'kid.exited', 'has gone: its process has exited')
  const activity = label === '' ? '' : `, at: ${label}`
  const text = `ended ${describeExit(exit)}${activity}`
  return logLine('warn', 'kid.crashed', text, { code, signal, label })
}

/** Describes a kid's exit, as a phrase that follows "ended". */
export function describeExit(exit: KidExit): string {
  const { code, signal, spawnError, unreaped, outOfMemory, killReason } = exit
  if (spawnError !== undefined) return `before it started: ${firstLineOfError(spawnError)}`
  if (unreaped !== undefined) return 'with an unknown exit status'
  if (outOfMemory === true) return `by ${signal} from the kernel: memory ran out`
  if (killReason !== undefined && signal !== null)
    return `by ${signal} from preforkd: ${killReason}`
  return signal === null ? `with exit code ${code}` : `by ${signal}`
}

function describeUnreapedProcess(
  { tracerPid, isAlive }: UnreapedProcess,
  pid: number | undefined,
): string {
  const tracerSuffix = tracerPid === undefined ? '' : `: process ${tracerPid} is tracing it`
  return isAlive === undefined
    ? `is dead, but ${pid} stays a zombie${tracerSuffix}`
    : `was killed, but process ${pid} does not end${tracerSuffix}; goes on without it`
}

/** The log line for what a stop is waiting for. `oldest` are the longest-running connections. */
export function stopProgressLogLine(kids: number, oldest: readonly OldConnection[]): LogLine {
  const descriptions = oldest.map(({ kid, age, label }) => {
    const activity = label === '' ? '' : `: ${label}`
    return `kid ${kid}, ${Math.round(age / 1_000)} s${activity}`
  })
  const suffix =
    descriptions.length === 0 ? '' : `; the oldest connections: ${descriptions.join('; ')}`
  return [
    'info',
    { event: 'server.stop_waiting', kids },
    `waits for ${kids} ${kids === 1 ? 'kid' : 'kids'} to finish${suffix}`,
  ]
}

/** The log line for the waiting clients that a graceful stop does not serve. */
export function backlogResetLogLine(count: number, address: string, isOutOfTime: boolean): LogLine {
  const hint = isOutOfTime ? ' (stopTimeout gives more time)' : ''
  return [
    'warn',
    { event: 'connections.unserved', unserved: count },
    `the stop resets ${pluralize(count, 'waiting connection')} at ${address} that no kid has accepted${hint}`,
  ]
}

/** The log line for a parent that resumes after a pause. */
export function pauseLogLine({ durationMs, wasUsingCpu }: Pause): LogLine {
  const seconds = (durationMs / 1_000).toFixed(1)
  const reason = wasUsingCpu
    ? 'something in this process blocked its event loop'
    : 'this process was suspended or starved of CPU'
  return [
    'warn',
    { event: 'parent.stalled', lasted: Math.round(durationMs) },
    `the parent was paused for ${seconds} s: ${reason}`,
  ]
}
