/**
 * A server's lifecycle: opens the listeners, starts the parent, and closes when all kids have
 * exited.
 */

import { statSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'
import pTimeout from 'p-timeout'
import { oldestHeld } from '../../core/listeners/overload.js'
import { isInUnit } from '../../core/units/members.js'
import { type PreforkdError, reasonOf, SystemError, UsageError } from '../../errors.js'
import {
  formatListenAddress,
  hasClients,
  type SocketAddress,
} from '../../options/listen-address.js'
import type { Options } from '../../options/registry.js'
import { untestedWarning } from '../../system/native-files.js'
import { identityOf, identityWarning } from '../../system/processes/identity.js'
import { findLauncher } from '../../system/processes/launcher.js'
import { descriptorsWarning } from '../../system/processes/limits.js'
import { closeListener, type Listener } from '../../system/sockets/listeners.js'
import { Outcome } from '../kids/outcome.js'
import { checkServerCommand } from '../kids/spawn/server-command.js'
import type { Attached, Handover, KeyedListener } from '../loop/attached.js'
import { Parent } from '../loop/parent.js'
import type { ParentEvents } from '../loop/parent-events.js'
import { Releases } from '../loop/releases.js'
import type { Announcer } from '../news/announcer.js'
import { waitingLine } from '../news/log-lines.js'
import { EarlyDeaths } from './early-deaths.js'
import { keyOfHanded, openAll } from './open-all.js'
import { withDoing } from './status.js'
import { StopDelay } from './stop-delay.js'

/** How often to log what a stop is waiting for. */
const sayEvery = 5_000

/** The server's state, as users see it. */
export type Doing =
  | 'starting'
  | 'running'
  | 'parked' // no kids, but the listeners stay open
  | 'draining' // a graceful stop, or a handover to a new parent
  | 'quitting' // a quick stop

export class Life {
  /**
   * Settles when the server has stopped for any reason and all kids have exited. Rejects if it
   * could not start.
   */
  readonly closed = new Outcome()
  /** Settles when the first kids are up, or when it is clear that no more will come up. */
  readonly ready = new Outcome()
  /** The parent, from when it starts spawning kids. It stays set after the stop. */
  parent: Parent | undefined
  readonly announcer: Announcer
  readonly delay: StopDelay
  readonly deaths = new EarlyDeaths()
  /** The hooks of this server's features. */
  readonly attached: Attached[] = []
  readonly #given: Options
  /**
   * Includes a stop that was requested before the parent existed. After that, the parent's phase
   * applies.
   */
  #phase: 'new' | 'starting' | 'draining' | 'quitting' | 'started' | 'stopped' = 'new'
  #left: readonly KeyedListener[] = []
  #upKids = 0
  /** `readyTimeout` has passed, so the server counts as started as soon as one kid is up. */
  #isOverdue = false
  /** The error that made the server stop, if no stop was requested. */
  #failure: PreforkdError | undefined
  /**
   * Processes that survived SIGKILL, by description. Each function returns whether it is still
   * alive.
   */
  readonly survivors = new Map<string, () => boolean>()
  #waiting: NodeJS.Timeout | undefined

  constructor(options: Options, announcer: Announcer) {
    this.#given = options
    this.announcer = announcer
    this.delay = new StopDelay(announcer)
  }

  /** The options in effect. */
  get options(): Options {
    return this.parent?.options ?? this.#given
  }

  /** The server's state, as users see it. */
  get doing(): Doing {
    const { phase = this.#phase, ending } = this.parent?.state ?? {}
    if (this.#phase === 'stopped' || phase === 'quitting' || ending?.isQuick) return 'quitting'
    if (phase === 'new' || phase === 'starting') return 'starting'
    if (this.delay.isOn || (phase !== 'running' && phase !== 'parked')) return 'draining'
    return this.#phase === 'started' ? phase : 'starting'
  }

  /** The open listeners, each with the address that it was opened for. */
  get left(): readonly KeyedListener[] {
    const { listeners = [], state } = this.parent ?? {}
    // Programs may have opened further listeners, which have no configured address.
    return listeners.flatMap((listener, number) => {
      const key = this.#left[number]?.key ?? formatListenAddress(listener.address)
      return state?.listeners[number]?.open === false ? [] : [{ key, listener }]
    })
  }

  /** All listeners, by number. */
  get listeners(): readonly Listener[] {
    return this.parent?.listeners ?? this.#left.map(({ listener }) => listener)
  }

  /** How many listeners, counted from the first, come from socket activation. */
  get handed(): number {
    return this.#left.filter(isHanded).length
  }

  /**
   * Validates the options against this machine and the features, and logs warnings. @throws
   * UsageError
   */
  check(options: Options): void {
    identityOf(options)
    for (const warning of this.attached.flatMap((each) => each.check?.(options) ?? [])) {
      this.announcer.logger.warn(warning)
    }
  }

  /** Runs the features' `prepare` hooks before a reload or an upgrade. */
  prepare(what: 'reload' | 'upgrade', options = this.options): Promise<void>[] {
    return this.attached.flatMap((each) => each.prepare?.(what, options) ?? [])
  }

  /** Notifies the features that a reload has finished or was abandoned. */
  hasReloaded(isUp: boolean): void {
    for (const each of this.attached) each.reloaded?.(isUp)
  }

  /** Implements `Preforker.start`. The parent reports to `on`. */
  async start(on: ParentEvents): Promise<void> {
    if (this.#phase !== 'new')
      throw new UsageError('a preforker can be started only once: create a new one')
    if (!isMainThread) {
      throw new UsageError(
        'preforkd must run in the main thread: when a worker thread exits, the kernel kills the kids that it spawned',
      )
    }
    this.#phase = 'starting'
    const hasStopped = () => this.#phase === 'stopped'
    const inherited = this.attached.map((each) => each.inherit?.())
    const handover = inherited.find((each) => each !== undefined)
    try {
      findLauncher()
      this.check(this.options)
      this.#left = await openAll(
        this.options,
        handover,
        this.attached.find(({ adopt }) => adopt),
      )
      for (const each of this.attached) await each.open?.(handover)
      // The remaining inherited listeners were opened by programs.
      if (this.options.listen.length === 0 && handover !== undefined) {
        this.#left = handover.claimAll().sort((a, b) => Number(isHanded(b)) - Number(isHanded(a)))
      }
      await this.#startParent(on, handover)
    } catch (error) {
      handover?.discard(reasonOf(error))
      if (this.announcer.log.isElsewhere) this.announcer.logger.error(reasonOf(error))
      await this.#close(error as Error)
      throw error
    }
    if (hasStopped()) return
    this.#phase = 'started'
    if (this.doing === 'draining' || this.doing === 'quitting') {
      // A stop began during the start. The kids only serve the backlog, so do not report readiness.
      handover?.discard('the new parent was told to stop')
      return
    }
    handover?.answer()
    this.parent?.shutAgain()
    this.#sayReady()
    for (const each of this.attached) each.ready?.()
    this.announcer.emit('ready')
  }

  /** Implements `Preforker.stop`. */
  stop(graceful: boolean): Promise<void> {
    const parent = this.parent
    if (parent !== undefined) {
      const stop = () => this.#stopParent(parent, graceful)
      if (graceful && this.#phase === 'started') this.delay.begin(parent, stop)
      else stop()
    } else if (this.#phase === 'new') {
      void this.#close()
    } else if (this.doing !== 'quitting') {
      this.#phase = graceful ? 'draining' : 'quitting'
    }
    return this.closed.promise
  }

  /**
   * Logs a fatal error and stops the server; `closed` rejects with the error. Only the first call
   * has an effect.
   */
  fail(reason: PreforkdError): void {
    if (this.#failure !== undefined) return
    this.#failure = reason
    this.announcer.logger.error(reason.message)
    // Defer the stop until the current step has finished.
    setImmediate(() => {
      this.delay.end()
      this.stop(true)
    })
  }

  /** Counts a kid that has come up, and settles `ready` once there are enough. */
  onUp(kid: number): void {
    const record = this.parent?.state.kids.get(kid)
    // A unit comes up as a whole, its workers first, and is all that the pool has.
    const isComplete = record !== undefined && isInUnit(record)
    if (record?.unit === undefined || this.#upKids === 0) this.#upKids++
    if (this.delay.isOn) this.parent?.notify('closing', kid)
    if (isComplete || this.#isOverdue || this.#upKids >= this.options.startKids) this.ready.settle()
  }

  /** Finishes the stop after all kids have exited and the parent's loop has ended. */
  async onStopped(): Promise<void> {
    clearInterval(this.#waiting)
    this.delay.end()
    const parent = this.parent
    // Wait for the remaining output of dead kids.
    await parent?.actions.lastWords
    const noneStarted = parent?.state.pool.everUp === false && parent.state.ending.gaveUp
    // A failure that a kid reported by its exit code takes precedence, even if the others died too.
    if (noneStarted && this.#failure === undefined) {
      const { log, logger } = this.announcer
      const isOutputShown =
        !log.isElsewhere && this.options.log === undefined && logger.isLevelEnabled('info')
      const refusal = this.attached.map((each) => each.refusal).find((each) => each !== undefined)
      this.ready.settle(refusal ?? this.deaths.whyNoStart(this.options, isOutputShown))
      return
    }
    this.ready.settle()
    await this.#close(this.#failure ?? this.#whyNotClean())
  }

  /** The error for a stop that leaves processes behind, if it does. */
  #whyNotClean(): SystemError | undefined {
    const left = [...this.survivors].filter(([, lives]) => lives()).map(([name]) => name)
    if (left.length === 0) return undefined
    const error = new SystemError(`killing ${left.join(', ')}`, 'ETIMEDOUT', 'still alive')
    this.announcer.logger.error(error.message)
    return error
  }

  async #startParent(on: ParentEvents, handover: Handover | undefined): Promise<void> {
    checkServerCommand(this.options, this.listeners)
    const releases = new Releases(this.options, (message) => this.announcer.logger.info(message))
    const parent = new Parent(releases, this.listeners, on, this.attached, handover?.firstKid)
    this.parent = parent
    for (const each of this.attached) each.begin?.()
    parent.start()
    if (this.options.startKids === 0) this.ready.settle()
    if (this.#phase !== 'starting') this.#stopParent(parent, this.#phase === 'draining')
    await pTimeout(this.ready.promise, {
      // An app has no readyTimeout by default, but in an upgrade the old parent may impose one.
      milliseconds: (handover === undefined ? parent.state.settings : this.options).readyTimeout,
      // If some kids are up, the server has started. If none is, wait for the parent to report why.
      fallback: () => {
        this.#isOverdue = true
        return this.#upKids > 0 ? undefined : this.ready.promise
      },
    })
  }

  #sayReady(): void {
    const { options } = this
    const log = this.announcer.logger
    const kids = this.#upKids
    const addresses = this.left.map(({ listener }) => formatListenAddress(listener.address))
    const isAlone =
      addresses.length > 0 && addresses.every((address) => ofThisMachine.test(address))
    const alone = isAlone ? ', localhost only' : ''
    const where = hasClients(options) ? ` on ${addresses.join(', ')}` : ' without clients'
    log.info(
      { addresses, kids },
      `ready: ${kids} ${kids === 1 ? 'kid' : 'kids'}${where}, pid ${process.pid}${alone}`,
    )
    const warnings = [identityWarning(options), descriptorsWarning(options), untestedWarning()]
    for (const warning of warnings) if (warning !== undefined) log.warn(warning)
    for (const { address } of this.listeners) {
      const hint = closedSocketHint(address)
      if (hint !== undefined) log.info(hint)
    }
  }

  #stopParent(parent: Parent, graceful: boolean): void {
    this.delay.end()
    if (parent.state.phase === 'running') {
      const how = graceful ? 'stops gracefully: draining open connections' : 'stops at once'
      this.announcer.logger.info(how)
    }
    parent.notify('hurry')
    parent.stop(graceful)
    this.sayWaiting()
  }

  /** Starts logging every 5 s what the stop is waiting for. */
  sayWaiting(): void {
    this.#waiting ??= setInterval(() => {
      const state = this.parent?.state
      if (state === undefined || state.kids.size === 0) return
      const oldest = withDoing(this.parent, oldestHeld(state, performance.now()))
      this.announcer.write(waitingLine(state.kids.size, oldest))
    }, sayEvery).unref()
  }

  /** Closes the features' resources first and the log last, because features may still log. */
  async closeParts(): Promise<void> {
    await Promise.all(this.attached.map((each) => each.close?.()))
    await this.announcer.log.close()
  }

  async #close(error?: Error): Promise<void> {
    // If there is a parent, it has already closed the listeners.
    if (this.parent === undefined) for (const listener of this.listeners) closeListener(listener)
    const begun = this.#phase === 'started'
    this.#phase = 'stopped'
    if (error === undefined || begun) {
      this.announcer.logger.info('stopped')
      this.announcer.emit('stop')
    }
    await this.closeParts()
    this.closed.settle(error)
  }
}

/** Whether a listener comes from socket activation. */
function isHanded({ key }: KeyedListener): boolean {
  return key === keyOfHanded
}

/** Matches a loopback TCP address. */
const ofThisMachine = /^(127\.|\[::1\]:|localhost:)/

/**
 * A hint if other users, such as a reverse proxy, cannot connect to a Unix socket for lack of write
 * permission.
 */
function closedSocketHint(address: SocketAddress): string | undefined {
  if (address.kind !== 'unix' || address.path.startsWith('\0')) return undefined
  const { mode, user, group } = address
  if (mode !== undefined || user !== undefined || group !== undefined) return undefined
  const isOpen = ((statSync(address.path, { throwIfNoEntry: false })?.mode ?? 0o777) & 0o022) !== 0
  return isOpen
    ? undefined
    : `only the user of this server can connect to ${formatListenAddress(address)}: for a proxy that runs as another user, add ?mode=0666, or ?mode=0660&group=GROUP`
}
