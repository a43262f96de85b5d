/** Explains a failed start or reload, from the exits of kids that died before they were up. */

import { KidError, reasonOf } from '../../errors.js'
import type { Options } from '../../options/registry.js'
import { whyMark } from '../../protocol/kid-settings.js'
import type { OutputSummary } from '../kids/kid-output.js'
import { describeEnd, type EndedKid } from '../news/log-lines.js'

/** A kid that has exited, with its output. The last lines may not have been read yet. */
export interface DeadKid extends EndedKid {
  readonly output?: OutputSummary | undefined
  /** A program has forked it. Its end explains a failure only if it is blamed. */
  readonly isWorker?: boolean
}

/** The placeholder if no kid has exited. */
const noKid: DeadKid = { kid: 0, pid: undefined, end: { code: null, signal: null } }

export class EarlyDeaths {
  /** The exits from before the first kid was up. */
  readonly #kept: DeadKid[] = []
  #last = noKid
  #anyUp = false
  /** The worker whose crash has failed the start of its unit, and its end. */
  #blamed: number | undefined
  #culprit: DeadKid | undefined
  /** Kids that missed `readyTimeout`. */
  readonly #tooSlow = new Set<number>()

  /** Records a kid's exit. Returns the exits to log now: none until the first kid has been up. */
  note(died: DeadKid, wasUp: boolean): EndedKid[] {
    if (!wasUp && !died.isWorker) this.#last = died
    if (died.kid === this.#blamed) this.#culprit = died
    if (this.#anyUp) return [died]
    this.#kept.push(died)
    return []
  }

  /** A kid is up, so the start has not failed. Returns the held exits, which can now be logged. */
  onUp(): EndedKid[] {
    this.#anyUp = true
    return this.#kept.splice(0)
  }

  /** This worker is about to end. It explains the failure better than the primary, which follows it. */
  blame(worker: number | undefined): void {
    this.#blamed = worker
  }

  /** Records that a kid missed `readyTimeout`. */
  onTooSlow(kid: number): void {
    this.#tooSlow.add(kid)
  }

  /**
   * Whether the last kid that failed to start could not even be spawned, so that its code never
   * ran.
   */
  get wasNotSpawned(): boolean {
    return this.#last.end.spawnError !== undefined
  }

  /** Discards the stored output when a reload begins, because it cannot explain that reload. */
  beginReload(): void {
    this.#last = { ...this.#last, output: undefined }
    this.#culprit = undefined
  }

  /**
   * The error for a failed start. Its `cause` has the kid's last lines; with `isOutputShown`, only
   * those that have not been logged.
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

  /**
   * The error for a reload whose kids did not come up. `kid` is the one that made it fail, and
   * `serving` describes what is serving now.
   */
  whyNoReload(kid: number, now: string, options: Options): KidError {
    const slow = this.#tooSlow.has(kid) ? tooSlow(options) : undefined
    const isLocked = this.#last.output?.recentLines.some((text) => namesLock.test(text))
    const hint =
      isLocked && options.reloadStep !== 0
        ? '; if the app must run as a single instance, set reloadStep to 0, so that the old kid exits first'
        : ''
    return new KidError(
      `reload failed: ${whyNotUp(this.#culprit ?? this.#last, slow)}${hint}; ${now}`,
    )
  }
}

/** Matches an app's error about a locked database, port or file. */
const namesLock = /(\b|_)lock(ed)?\b/i

/**
 * The hint for a handler module that calls listen() itself, and gets EADDRINUSE on its own server's
 * port.
 */
function hintFor(sentence: string, { serves, listen }: Options): string {
  const port = /\bEADDRINUSE\b.*:(\d+)$/.exec(sentence)?.[1]
  const isOwn = listen.some((address) => 'port' in address && `${address.port}` === port)
  return isOwn && serves.kind === 'handler'
    ? ', and preforkd itself is using it: only export the app, and let preforkd call listen()'
    : ''
}

/** Describes a kid that missed `readyTimeout`. */
function tooSlow({ readyTimeout, serves, waitReady }: Options): string {
  const calls = waitReady === 'on' ? "listen() and process.send('ready')" : 'listen()'
  const why =
    serves.kind === 'app'
      ? `${serves.path} has not called ${calls}, or is still busy`
      : 'its setup may never finish'
  return `did not start within readyTimeout (${readyTimeout} ms); ${why}`
}

/**
 * The dynamic linker's error. Kids run the same Node.js binary as the parent, but a system upgrade
 * may have removed its shared libraries.
 */
const lostLibrary = /: error while loading shared libraries: ([^:]+): cannot open/

/** One sentence on why a kid did not come up. `timeoutText` is set if it missed `readyTimeout`. */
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
    return `${library}, which this Node.js needs, has been removed: restart the server`
  }
  // If the kid got SIGKILL from outside, that is the cause, whatever it printed.
  const wasKilled = end.signal === 'SIGKILL' && kind !== 'reported'
  return wasKilled ? `${ended}; it last printed: ${message}` : message
}
