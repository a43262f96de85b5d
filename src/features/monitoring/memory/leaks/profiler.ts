/** The parent's remote control for a kid's heap profiler, which several users may need at once. */

import type { HeapCommand } from '../../../../protocol/commands.js'
import type { HeapProfile } from '../../../../protocol/heap-reports.js'

/** How long a kid may take to answer `profile`. */
const profileTimeoutMs = 15_000

/** Gets undefined if the kid is not sampled, exits or does not answer. */
type ProfileCallback = (profile: HeapProfile | undefined) => void

/** Why a kid is sampled. Each call of `ctl leaks` is a symbol. */
type ProfilerUser = 'growth' | 'limit' | 'reserve' | symbol

export class RemoteProfiler {
  readonly #send: (command: HeapCommand) => void
  /** Until when each user needs the profiler. */
  readonly #users = new Map<ProfilerUser, number>()
  readonly #callbacks: ProfileCallback[] = []
  #answerDeadline = 0
  #isClosed = false

  constructor(send: (command: HeapCommand) => void) {
    this.#send = send
  }

  get isSampling(): boolean {
    return this.#users.size > 0
  }

  /** Starts sampling, or goes on with the samples that there are. */
  acquire(user: ProfilerUser, until = Number.POSITIVE_INFINITY): void {
    if (!this.isSampling) this.#send('sample')
    this.#users.set(user, until)
  }

  /** Starts with no samples. V8 has one profiler, so this shortens the interval of other users. */
  restart(user: ProfilerUser): void {
    this.#send('sample')
    this.#users.set(user, Number.POSITIVE_INFINITY)
  }

  release(user: ProfilerUser): void {
    if (this.#users.delete(user) && !this.isSampling && !this.#isClosed) this.#send('unsample')
  }

  /** Makes the kid force a major collection, and report what has stayed alive. */
  requestProfile(callback: ProfileCallback): void {
    if (!this.isSampling || this.#isClosed) {
      callback(undefined)
      return
    }
    if (this.#callbacks.push(callback) > 1) return
    this.#answerDeadline = performance.now() + profileTimeoutMs
    this.#send('profile')
  }

  resolveRequests(profile: HeapProfile | undefined): void {
    for (const callback of this.#callbacks.splice(0)) callback(profile)
  }

  onTick(now: number): void {
    if (now >= this.#answerDeadline) this.resolveRequests(undefined)
    for (const [user, until] of this.#users) if (now >= until) this.release(user)
  }

  /** The kid has exited. */
  close(): void {
    this.#isClosed = true
    this.resolveRequests(undefined)
  }
}
