/** Decides when an app has opened its ports and is ready, so that its kid can report that. */

import { EventEmitter, once } from 'node:events'
import type { KidProcess } from '../../../../kid/lifecycle/kid-process.js'
import { writeLogLine } from '../../../../kid/runtime/handler/log.js'
import type { Port } from '../../../../protocol/kid-settings.js'
import type { ConnectionRouter } from './connection-router.js'
import type { ListenerClaims } from './listener-claims.js'

/** How long a loaded app may take to listen before the log says how to serve its export. */
const exportAdviceDelayMs = 3_000

/** The progress of an app's startup. */
export class AppReadiness {
  readonly #kid: KidProcess
  readonly #listenerClaims: ListenerClaims
  readonly #router: ConnectionRouter
  /** `complete`: the app listens on all expected addresses, or the wait for them has timed out. */
  readonly #startupEvents = new EventEmitter<Record<'complete' | 'ready', []>>()
  /** Settles when the app has called `process.send('ready')`, or does not need to. */
  readonly readySignal: Promise<unknown> = once(this.#startupEvents, 'ready')
  #listenTimer: NodeJS.Timeout | undefined
  #listenCount = 0
  #hasTimedOut = false
  /** Whether `waitForAddresses()` has settled. */
  #hasFinished = false
  #hasForked = false
  #areOldKidsGone = false

  constructor(kid: KidProcess, listenerClaims: ListenerClaims, router: ConnectionRouter) {
    this.#kid = kid
    this.#listenerClaims = listenerClaims
    this.#router = router
    kid.onProceed = () => this.#onOldKidsGone()
  }

  /** The ports of the old kids without which this kid is not up. */
  get missingPorts(): Port[] {
    const { requiredPorts = [] } = this.#areOldKidsGone ? {} : this.#kid.startupInfo.settings
    const open = this.#router.claimedListeners.map(({ path, port }) => path ?? port)
    return requiredPorts.filter((port) => !open.includes(port))
  }

  markReady(): void {
    this.#startupEvents.emit('ready')
  }

  /** Ends every wait, because the parent decides when a unit is up. */
  onFirstFork(): void {
    this.#hasForked = true
    clearTimeout(this.#listenTimer)
    this.#startupEvents.emit('complete')
    this.markReady()
  }

  /** Called after each `listen()` of an app that is not part of a unit. */
  onListening(isUp: boolean): void {
    this.#listenCount++
    // The timer keeps running, because this server may be a probe.
    if (this.#hasAllAddresses) this.#startupEvents.emit('complete')
    else if (!isUp && !this.#hasFinished) this.#waitForMoreListenCalls()
  }

  /**
   * Settles when the app opens the last expected address, when the wait for that times out, or when
   * the app forks. A server that is closed in its `listening` callback has only probed its port, and
   * does not count.
   */
  async waitForAddresses(): Promise<void> {
    if (!this.#hasAllAddresses) {
      if (this.#router.hasServers) this.#waitForMoreListenCalls()
      await once(this.#startupEvents, 'complete')
    }
    while (true) {
      const listenCount = this.#listenCount
      // Not setImmediate(): a crash or long work in the app's next callback would fail the start.
      await new Promise((resolve) => process.nextTick(resolve))
      if (this.#hasForked) return
      // The next probe has begun meanwhile.
      if (listenCount !== this.#listenCount) continue
      if (this.#router.hasServers) {
        if (this.#hasAllAddresses || this.#hasTimedOut) break
        if (this.#listenTimer === undefined) this.#waitForMoreListenCalls()
      }
      await once(this.#startupEvents, 'complete')
    }
    clearTimeout(this.#listenTimer)
    this.#hasFinished = true
  }

  /** Logs the advice on an app's export, unless the app listens or forks soon. */
  logUnlessListening(advice: string): void {
    if (this.#hasFinished || this.#hasForked) return
    const log = () => {
      if (this.#router.hasServers) return
      const message = `waiting for the app to listen; ${advice}`
      writeLogLine('info', 'preforkd.app.awaiting_listen', message)
    }
    const timer = setTimeout(log, exportAdviceDelayMs).unref()
    // Clear the timer, or it would count as pending work of the app.
    this.#startupEvents.once('complete', () => clearTimeout(timer))
  }

  /**
   * Waits for further `listen()` calls before the kid reports ready. In a reload the old kids keep
   * serving until then, so the wait for their ports can be long.
   */
  #waitForMoreListenCalls(): void {
    const claims = this.#listenerClaims
    const isOldKidsPortMissing = claims.missingAddresses.length > 0 && !this.#areOldKidsGone
    const portWaitMs = isOldKidsPortMissing ? this.#portWaitMs : 0
    const stopWaiting = () => {
      this.#listenTimer = undefined
      // The app may have closed the port again after probing it.
      if (!this.#router.hasServers) return
      // No clock ends this wait, just as for an app that has not listened at all.
      if (this.missingPorts.length > 0) return
      this.#hasTimedOut = true
      if (portWaitMs > 0) {
        const waitText = `${Math.round(portWaitMs / 1_000)} s`
        const missingList = claims.missingAddresses.join(', ')
        this.#kid.handle.log.warn(
          { event: 'preforkd.listener.dropped' },
          `the new release does not listen on ${missingList} after ${waitText}: the reload continues without it`,
        )
        claims.stopWaitingForMissing()
      }
      this.#startupEvents.emit('complete')
    }
    clearTimeout(this.#listenTimer)
    this.#listenTimer = setTimeout(stopWaiting, Math.max(claims.nextListenTimeoutMs, portWaitMs))
  }

  /** From now on, any wait for a port would hold up the clients of the others. */
  #onOldKidsGone(): void {
    if (this.#areOldKidsGone || this.#hasFinished || this.#hasForked) return
    this.#areOldKidsGone = true
    if (this.#router.hasServers) this.#waitForMoreListenCalls()
  }

  get #hasAllAddresses(): boolean {
    return this.#listenerClaims.hasClaimedAll && this.missingPorts.length === 0
  }

  /**
   * A release that drops a port must still be up within `readyTimeout`, which counts from the
   * spawn.
   */
  get #portWaitMs(): number {
    const { portWaitMs = 0, readyTimeout, policies } = this.#kid.startupInfo.settings
    if (!policies.limitsStartTime) return portWaitMs
    return Math.min(portWaitMs, (readyTimeout - performance.now()) / 2)
  }
}
