/** Explains a failed start or reload, from the exits of kids that died before they were up. */

import {
  firstLineOfError,
  KidError,
  NoRestartError,
  type PreforkdError,
} from '../../common/errors.js'
import type { KillReason } from '../../core/events.js'
import { replacesInPlace } from '../../core/rollout/strategies.js'
import { hasClients } from '../../options/listen-address.js'
import type { Options } from '../../options/registry.js'
import { singleFlagHint } from '../../options/single-copy.js'
import { startFailurePrefix } from '../../protocol/kid-settings.js'
import type { OutputSummary } from '../kids/kid-output.js'
import { describeExit, type ExitedKid } from '../reporting/log-lines.js'

/** A kid that has exited, with its output. The last lines may not have been read yet. */
export interface DeadKid extends ExitedKid {
  readonly output?: OutputSummary | undefined
  /** A cluster worker. Its exit explains a failure only if it was passed to `blameWorker`. */
  readonly isWorker?: boolean
  /** The rule that it was killed for, if it broke one. */
  readonly violation?: string | undefined
}

/** The placeholder if no kid has exited. */
const placeholderDeadKid: DeadKid = {
  kid: 0,
  pid: undefined,
  exit: { code: null, signal: null },
  ending: 'startFailed',
}

export class StartupExitTracker {
  /** The exits from before the first kid was up. */
  readonly #unloggedExits: DeadKid[] = []
  #lastEarlyDeath = placeholderDeadKid
  #hasAnyKidBeenUp = false
  /** The worker whose crash failed its unit's startup, and its exit. */
  #blamedWorkerNumber: number | undefined
  #blamedWorkerDeath: DeadKid | undefined
  /** Kids that missed `readyTimeout`, each with the ports that it lacked, if that was the cause. */
  readonly #timedOutKids = new Map<number, string | undefined>()
  readonly #violationsByKid = new Map<number, string>()

  /** Records a kid's exit. Returns the exits to log now: none until the first kid has been up. */
  recordExit(dead: DeadKid, wasUp: boolean): ExitedKid[] {
    if (!wasUp && !dead.isWorker) this.#lastEarlyDeath = dead
    if (dead.kid === this.#blamedWorkerNumber) this.#blamedWorkerDeath = dead
    if (this.#hasAnyKidBeenUp) return [dead]
    this.#unloggedExits.push(dead)
    return []
  }

  /** A kid is up, so the start has not failed. Returns the held exits, which can now be logged. */
  onKidUp(): ExitedKid[] {
    this.#hasAnyKidBeenUp = true
    return this.#unloggedExits.splice(0)
  }

  /**
   * Marks the worker that is about to exit as the cause. It explains the failure better than its
   * primary, which exits next.
   */
  blameWorker(worker: number | undefined): void {
    this.#blamedWorkerNumber = worker
  }

  /** Records why the parent kills a kid, if that can explain a failed start. */
  onKill(kid: number, reason: KillReason, detail: string): void {
    if (reason === 'ready timeout') this.onReadyTimeout(kid)
    else if (reason === 'protocol' || reason === 'bad message' || reason === 'public port') {
      this.#violationsByKid.set(kid, `${reason}: ${detail}`)
    }
  }

  /** Returns the rule that a kid was killed for, and forgets it. */
  takeViolation(kid: number): string | undefined {
    const violation = this.#violationsByKid.get(kid)
    this.#violationsByKid.delete(kid)
    return violation
  }

  /** Records that a kid missed `readyTimeout`. */
  onReadyTimeout(kid: number, portWait = this.#timedOutKids.get(kid)): void {
    this.#timedOutKids.set(kid, portWait)
  }

  /**
   * Whether the last kid that failed to start could not even be spawned, so that its code never
   * ran.
   */
  get wasNotSpawned(): boolean {
    return this.#lastEarlyDeath.exit.spawnError !== undefined
  }

  /** Discards the stored output when a reload begins, because it cannot explain that reload. */
  beginReload(): void {
    this.#lastEarlyDeath = { ...this.#lastEarlyDeath, output: undefined }
    this.#blamedWorkerDeath = undefined
  }

  /**
   * The error for a failed start. Its `cause` has the kid's last lines; with `isOutputShown`, only
   * those that have not been logged.
   */
  createStartError(options: Options, isOutputShown = false): PreforkdError {
    return this.#captureStartFailure(options)(isOutputShown)
  }

  /**
   * Forgets the exits of a failed attempt, because another one follows. Returns a function that
   * creates its error, once the last output of its kids has been read. `hasRun`: the app may be a bot
   * that did start.
   */
  endStartAttempt(options: Options, hasRun = false): () => PreforkdError {
    const summary = hasRun ? 'the app has ended without having listened' : undefined
    const createError = this.#captureStartFailure(options, summary)
    this.#unloggedExits.length = 0
    this.#blamedWorkerDeath = undefined
    this.#timedOutKids.clear()
    return () => createError(true)
  }

  #captureStartFailure(
    options: Options,
    summary = 'no kid can start',
  ): (isOutputShown: boolean) => PreforkdError {
    const deadKid =
      this.#blamedWorkerDeath ??
      this.#unloggedExits.find(({ isWorker }) => !isWorker) ??
      placeholderDeadKid
    const timeoutText =
      this.#timedOutKids.size > 0
        ? describeReadyTimeout(options, this.#hasAnyKidBeenUp, this.#timedOutKids.get(deadKid.kid))
        : undefined
    const StartError = options.autoRestart === 'off' ? NoRestartError : KidError
    return (isOutputShown) => {
      const sentence = describeStartFailure(deadKid, timeoutText)
      const lines =
        (isOutputShown ? deadKid.output?.withheldLines : deadKid.output?.recentLines) ?? []
      return new StartError(`${summary}: ${sentence}${addressInUseHint(sentence, options)}`, {
        cause: lines.filter((text) => !text.startsWith(startFailurePrefix)).join('\n'),
      })
    }
  }

  /**
   * Call this as soon as the exit of `kid` has failed a reload, because the other new kids are
   * killed next. Returns a function that creates the error, once the kid's last output has been
   * read. `servingText` describes what is serving now.
   */
  captureReloadFailure(kid: number, servingText: string, options: Options): () => KidError {
    const deadKid = this.#lastEarlyDeath
    const timeoutText = this.#timedOutKids.has(kid)
      ? describeReadyTimeout(options, this.#hasAnyKidBeenUp, this.#timedOutKids.get(kid))
      : undefined
    return () => {
      const sentence = describeStartFailure(this.#blamedWorkerDeath ?? deadKid, timeoutText)
      const advice = adviseOnUnlistedAddress(sentence, options) ?? adviseOnLock(deadKid)
      const hint = advice === undefined || replacesInPlace(options) ? '' : `; ${advice}`
      return new KidError(`reload failed: ${sentence}${hint}; ${servingText}`)
    }
  }
}

/** Matches an app's error about a locked database, port or file. */
const lockErrorPattern = /(\b|_)lock(ed)?\b/i

function adviseOnLock({ output }: DeadKid): string | undefined {
  return output?.recentLines.some((text) => lockErrorPattern.test(text))
    ? `if the app must run as a single instance, use ${singleFlagHint}, so that the old kid exits first`
    : undefined
}

/** Captures the address, unless it is an abstract socket (`@` or NUL), which kids cannot share. */
const addressInUsePattern = /\blisten EADDRINUSE: address already in use (?![@\\])([^\s,]+)/

/**
 * The advice for a kid that failed with `sentence` while another kid runs. If `listen` names the
 * addresses, each kid opens any further one itself, so all but the first get EADDRINUSE.
 */
export function adviseOnUnlistedAddress(sentence: string, options: Options): string | undefined {
  const { serves, listen } = options
  if (serves.kind !== 'app' || listen.length === 0 || !hasClients(options)) return undefined
  const [, address] = addressInUsePattern.exec(sentence) ?? []
  if (address === undefined) return undefined
  const isListed = listen.some((each) =>
    'port' in each ? address.endsWith(`:${each.port}`) : 'path' in each && each.path === address,
  )
  return isListed
    ? undefined
    : `${address} is not in listen, so only one kid can open it; add it, with one --listen for each address of the app`
}

/**
 * The hint for a handler module that calls listen() itself, and gets EADDRINUSE on its own server's
 * port.
 */
function addressInUseHint(sentence: string, { serves, listen }: Options): string {
  const port = /\bEADDRINUSE\b.*:(\d+)$/.exec(sentence)?.[1]
  const isOwnPort = listen.some((address) => 'port' in address && `${address.port}` === port)
  return isOwnPort && serves.kind === 'handler'
    ? ', and preforkd itself is using it: only export the app, and let preforkd call listen(), or start it without --handler'
    : ''
}

/** Describes a kid that missed `readyTimeout`. If another kid was up, the app does listen. */
function describeReadyTimeout(options: Options, wasAnyUp: boolean, portWait?: string): string {
  const { readyTimeout, serves } = options
  const hint = hasClients(options) && !wasAnyUp ? `: ${listenOffHint}` : ''
  const step = portWait ?? `${describePendingStartupStep(options)}, or is still busy${hint}`
  const reason = serves.kind === 'app' ? `${serves.path} ${step}` : 'its setup may never finish'
  // Without a timeout of its own, only a queued change can have ended the wait.
  if (!options.policies.limitsStartTime)
    return `was still starting when another reload, a rollback or an upgrade displaced it; ${reason}`
  return `did not start within readyTimeout (${readyTimeout} ms); ${reason}`
}

/** What an app has to do before its kid is up, as a phrase that follows the app's name. */
export function describePendingStartupStep(options: Options, hasListened = false): string {
  const waitsForReady = options.waitReady === 'on'
  if (!hasClients(options) || (hasListened && waitsForReady)) {
    return waitsForReady ? "has not called process.send('ready')" : 'has not finished loading'
  }
  return `has not called listen()${waitsForReady ? " and process.send('ready')" : ''}`
}

/** The advice for an app that is expected to listen, and has not. */
export const listenOffHint = "if it never listens, like a queue worker or a bot, set listen: 'off'"

/** After this long, the log and the waiting command say what a start is waiting for. */
export const slowStartMs = 10_000

/**
 * The dynamic linker's error. Kids run the same Node.js binary as the parent, but a system upgrade
 * may have removed its shared libraries.
 */
const missingLibraryPattern = /: error while loading shared libraries: ([^:]+): cannot open/

/** One sentence on why a kid did not come up. `timeoutText` is set if it missed `readyTimeout`. */
export function describeStartFailure(
  { kid, exit, output, violation }: DeadKid,
  timeoutText?: string,
): string {
  if (exit.spawnError !== undefined) {
    return `kid ${kid} could not be spawned: ${firstLineOfError(exit.spawnError)}`
  }
  if (violation !== undefined) return `kid ${kid} was killed before it was up: ${violation}`
  const { kind, message } = output?.lastError ?? {}
  if (timeoutText !== undefined && kind !== 'reported') {
    return `kid ${kid} ${timeoutText}${kind === 'error' ? `; its last error: ${message}` : ''}`
  }
  const exitText = `kid ${kid} ended ${describeExit(exit)} before it was up`
  if (message === undefined) {
    return `${exitText}, and ${output?.recentLines.length ? 'printed no error' : 'said nothing'}`
  }
  const [, library] = missingLibraryPattern.exec(message) ?? []
  if (library !== undefined) {
    return `${library}, which this Node.js needs, has been removed: stop the server and start it again`
  }
  // If the kid got SIGKILL from outside, that is the cause, whatever it printed.
  const wasKilled = exit.signal === 'SIGKILL' && kind !== 'reported'
  return wasKilled ? `${exitText}; it last printed: ${message}` : message
}
