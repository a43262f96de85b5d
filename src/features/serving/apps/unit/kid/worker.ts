/** A worker of the real node:cluster that is also a kid. Its primary decides when it exits. */

import cluster, { type Address, type Worker } from 'node:cluster'
import { isIPv6, type Server, Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import type { KidProcess } from '../../../../../kid/lifecycle/kid-process.js'
import { waitForEmptyLoop } from '../../../../../kid/lifecycle/shutdown-signal.js'
import type { KidListener } from '../../../../../kid/runtime/handler/handler.js'
import { primaryPidEnvName } from '../../../../../protocol/kid-settings.js'
import { clearParentDeathSignal } from '../../../../../system/processes/process.js'
import type { ListenRequest } from '../../kid/listen-arguments.js'
import {
  type InheritedListener,
  type InternalMessage,
  internalMessageCmd,
  onInternalMessage,
  UnitMember,
} from './member.js'

const pollIntervalMs = 50
/** An app counts as loaded once its event loop has been idle for this long in total. */
const loadedAfterIdleMs = 200
/** The maximum wait for that, because the event loop may never be idle. */
const maxLoadTimeMs = 5_000
/** How long `disconnect` listeners may take if the app has no SIGTERM handler. */
const disconnectGraceMs = 1_000

export class UnitWorker extends UnitMember {
  /** Saved before the app can replace it. */
  readonly #send = process.send?.bind(process)
  /** The primary has asked the worker to exit like any kid. */
  isExitRequested = false

  /** Call it before the app runs. `servers` returns the servers that use shared listeners. */
  constructor(
    kid: KidProcess,
    inheritedListeners: readonly InheritedListener[],
    servers: () => readonly Server[],
  ) {
    super(kid, inheritedListeners)
    const { workerExecArgv = [] } = kid.startupInfo.settings
    process.execArgv.splice(0, process.execArgv.length, ...workerExecArgv)
    delete process.env[primaryPidEnvName]
    kid.beforeShutdownSignal = (hasHandler) => this.#waitForExitRequest(hasHandler)
    // Once it drains, the worker may outlive its primary, as under `node`. The parent enforces the
    // deadline.
    kid.handleDependencies.signal.addEventListener('abort', clearParentDeathSignal)
    onInternalMessage(process, ({ act }) => {
      if (act === 'signalled') kid.drain.onPrimarySignalled()
      if (act !== 'end') return
      this.isExitRequested = true
      // Otherwise the process could exit before its SIGTERM handler has run.
      kid.loop.commandWatcher.ref()
    })
    process.once('disconnect', () => kid.drain.pollNow())
    this.#closeOnDisconnect(servers)
    this.reportServedListeners(() => false)
    this.#sendToPrimary({ act: 'attached' })
  }

  /** Settles when the app listens, or seems to have loaded. Its unit waits for that. */
  async waitUntilLoaded(listens: () => boolean): Promise<void> {
    const idleBefore = performance.nodeTiming.idleTime
    const loadDeadline = performance.now() + maxLoadTimeMs
    const isIdle = () => performance.nodeTiming.idleTime - idleBefore >= loadedAfterIdleMs
    do await sleep(pollIntervalMs, undefined, { ref: false })
    while (!listens() && !isIdle() && performance.now() < loadDeadline)
  }

  /** The app has opened or closed a server. */
  onServersChanged(isServed: (listener: KidListener) => boolean): void {
    this.reportServedListeners(isServed)
  }

  /** Calls `listener` with the local port of each TCP connection that the primary sends. */
  onSentConnection(listener: (port: number) => void): void {
    ;(cluster.worker as Worker).on('message', (_message, handle: unknown) => {
      if (handle instanceof Socket && handle.localPort !== undefined) listener(handle.localPort)
    })
  }

  /**
   * Reports a server to the primary, which then emits `listening` and waits for this worker in a
   * drain. Node.js reports only servers that listen through the primary.
   */
  onListening(server: Server, { host, path, fd, options }: ListenRequest): void {
    const isExclusive = Boolean(options?.exclusive)
    const boundAddress = server.address()
    const address =
      typeof boundAddress === 'string' || boundAddress === null
        ? { addressType: -1, address: path, port: -1, fd }
        : {
            addressType: isIPv6(host ?? '') ? 6 : 4,
            address: host ?? null,
            port: boundAddress.port,
            fd,
          }
    if (!isExclusive) Reflect.set(cluster.worker as Worker, 'state', 'listening')
    this.#sendToPrimary({ act: 'listening', address: address as Address, isExclusive })
  }

  #sendToPrimary(message: InternalMessage): void {
    // The callback prevents an `error` event if the primary has just died.
    if (process.connected) this.#send?.({ cmd: internalMessageCmd, ...message }, () => {})
  }

  /**
   * `worker.disconnect()` closes the servers that listen through the primary, and waits for them.
   * This makes it do the same for ours.
   */
  #closeOnDisconnect(servers: () => readonly Server[]): void {
    const { disconnect } = process
    process.disconnect = () => {
      const worker = cluster.worker as Worker
      const isGraceful =
        worker.exitedAfterDisconnect && Reflect.get(worker, 'state') !== 'destroying'
      const closePromises = (isGraceful ? servers() : []).map(
        (server) => new Promise((resolve) => server.close(resolve)),
      )
      // After a drain, the remaining connections may never close, so do not wait for them.
      if (closePromises.length === 0 || this.kid.handleDependencies.signal.aborted)
        disconnect?.call(process)
      else
        void Promise.all(closePromises).then(() => process.connected && disconnect?.call(process))
    }
  }

  /** Settles when the primary has asked the worker to exit, or has exited itself. */
  async #waitForExitRequest(hasHandler: boolean): Promise<void> {
    // From now on, the primary may kill this worker at any time.
    await this.kid.runExitHooks()
    this.#sendToPrimary({ act: 'drained' })
    const { primaryPid } = this.kid.startupInfo.settings
    await this.kid.drain.waitUntil(
      () => !process.connected && (this.isExitRequested || process.ppid !== primaryPid),
    )
    if (hasHandler) return
    this.kid.loop.commandWatcher.unref()
    await Promise.race([waitForEmptyLoop(), sleep(disconnectGraceMs, undefined, { ref: false })])
  }
}
