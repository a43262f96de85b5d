/** Finds out why a start or a reload fails. Keeps the ends of kids that died before they were up. */

import { KidError, reasonOf } from '../../errors.js'
import type { Options } from '../../options/registry.js'
import { whyMark } from '../../protocol/kid-settings.js'
import type { OutputSummary } from '../kids/kid-output.js'
import { describeEnd, type EndedKid } from '../news/log-lines.js'

/** A kid that has ended, with its output. The last lines of that may still be on their way. */
export interface DeadKid extends EndedKid {
  readonly output?: OutputSummary | undefined
  /** A program has forked it. Its end explains a failure only if it is blamed. */
  readonly isWorker?: boolean
}

/** Used if no kid has ended. */
const noKid: DeadKid = { kid: 0, pid: undefined, end: { code: null, signal: null } }

export class EarlyDeaths {
  /** Ends from before the first kid was up. */
  readonly #kept: DeadKid[] = []
  #last = noKid
  #anyUp = false
  /** The worker whose crash has failed the start of its unit, and its end. */
  #blamed: number | undefined
  #culprit: DeadKid | undefined
  /** Kids that were killed because they were not up in time. */
  readonly #tooSlow = new Set<number>()

  /** A kid has ended. Returns the ends that may be logged now; none before the first kid has been up. */
  note(died: DeadKid, wasUp: boolean): EndedKid[] {
    if (!wasUp && !died.isWorker) this.#last = died
    if (died.kid === this.#blamed) this.#culprit = died
    if (this.#anyUp) return [died]
    this.#kept.push(died)
    return []
  }

  /** A kid is up. Returns the ends that were kept, because they are not the reason of a failed start. */
  onUp(): EndedKid[] {
    this.#anyUp = true
    return this.#kept.splice(0)
  }

  /** This worker is about to end. It explains the failure better than the primary, which follows it. */
  blame(worker: number | undefined): void {
    this.#blamed = worker
  }

  /** A kid is killed because it was not up in time. */
  onTooSlow(kid: number): void {
    this.#tooSlow.add(kid)
  }

  /** Whether the last kid that was not up could not even be spawned. Then its code never ran. */
  get wasNotSpawned(): boolean {
    return this.#last.end.spawnError !== undefined
  }

  /** A reload begins. What kids have printed before does not explain it. */
  beginReload(): void {
    this.#last = { ...this.#last, output: undefined }
    this.#culprit = undefined
  }

  /**
   * Why no kid could start. The error's `cause` has the kid's last lines; with `isOutputShown`, only
   * those that the user has not seen in the log.
   */
  whyNoStart(options: Options, isOutputShown = false): KidError {
    const died = this.#culprit ?? this.#kept.find(({ isWorker }) => !isWorker) ?? noKid
    const slow = this.#tooSlow.size > 0 ? tooSlow(options) : undefined
    const sentence = whyNotUp(died, slow)
    const lines = (isOutputShown ? died.output?.heldLines : died.output?.recentLines) ?? []
    return new KidError(`no kid can start: ${sentence}${hintFor(sentence, options)}`, {
      cause: lines.filter((text) => !text.startsWith(whyMark)).join('\n'),
    })
  }

  /** Why new kids did not come up. `kid` was the one that decided. `now` says who serves. */
  whyNoReload(kid: number, now: string, options: Options): KidError {
    const slow = this.#tooSlow.has(kid) ? tooSlow(options) : undefined
    const isLocked = this.#last.output?.recentLines.some((text) => namesLock.test(text))
    const hint =
      isLocked && options.reloadStep !== 0
        ? '; if the app can run only once, set reloadStep to 0, so that its old kid ends first'
        : ''
    return new KidError(
      `reload failed: ${whyNotUp(this.#culprit ?? this.#last, slow)}${hint}; ${now}`,
    )
  }
}

/** What an app says that finds its database, port or file locked. */
const namesLock = /(\b|_)lock(ed)?\b/i

/** What to add if a module listens itself, and finds that its own server has the address. */
function hintFor(sentence: string, { serves, listen }: Options): string {
  const port = /\bEADDRINUSE\b.*:(\d+)$/.exec(sentence)?.[1]
  const isOwn = listen.some((address) => 'port' in address && `${address.port}` === port)
  return isOwn && serves.kind === 'handler'
    ? ', and preforkd itself has it: leave listen() to preforkd, and only export the app'
    : ''
}

/** What to say of a kid that was not up in time. */
function tooSlow({ readyTimeout, serves, waitReady }: Options): string {
  const calls = waitReady === 'on' ? "listen() and process.send('ready')" : 'listen()'
  const why =
    serves.kind === 'app'
      ? `${serves.path} has not called ${calls}, or is still busy`
      : 'its setup may never finish'
  return `was not up within readyTimeout (${readyTimeout} ms); ${why}`
}

/**
 * The system's loader says this. Kids have the same Node.js as their parent, but not its libraries, if an upgrade of the
 * system has removed them.
 */
const lostLibrary = /: error while loading shared libraries: ([^:]+): cannot open/

/** Why a kid did not come up, in one sentence. `slow` is set if it ran into `readyTimeout`. */
function whyNotUp({ kid, end, output }: DeadKid, slow: string | undefined): string {
  if (end.spawnError !== undefined) {
    return `kid ${kid} could not be spawned: ${reasonOf(end.spawnError)}`
  }
  const { kind, message } = output?.lastError ?? {}
  if (slow !== undefined && kind !== 'reported') {
    return `kid ${kid} ${slow}${kind === 'error' ? `; its last error: ${message}` : ''}`
  }
  const ended = `kid ${kid} ended ${describeEnd(end)} before it was up`
  if (message === undefined) {
    return `${ended}, and ${output?.recentLines.length ? 'printed no error' : 'said nothing'}`
  }
  const [, library] = lostLibrary.exec(message) ?? []
  if (library !== undefined) {
    return `${library} has gone, which this Node.js needs: restart the server`
  }
  // Whatever a kid has printed, a signal from outside is the reason.
  const wasKilled = end.signal === 'SIGKILL' && kind !== 'reported'
  return wasKilled ? `${ended}; it last printed: ${message}` : message
}
