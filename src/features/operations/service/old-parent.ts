/** The new parent's link to the old parent of an upgrade, for as long as that one drains. */

import { setTimeout as sleep } from 'node:timers/promises'
import { quitTimeoutMs } from '../../../core/kids/termination.js'
import type { DrainingParent, Handover, ParentFeature } from '../../../parent/loop/features.js'
import type { Server } from '../../../parent/server/server.js'
import { LineSplitter } from '../../../protocol/line-splitter.js'
import { close, read, shouldRetryRead, writeText } from '../../../system/descriptors.js'
import { FdWatcher } from '../../../system/watch.js'
import { receiveLostLineCount } from './lost-log-lines.js'
import { stopLines } from './system/handover.js'

const pollIntervalMs = 50
/** Added to the timeout of a stop, because the old parent kills its kids before it exits. */
const exitMarginMs = 1_000

export class OldParent implements ParentFeature, DrainingParent {
  readonly #server: Server
  /** Undefined without an upgrade, and once the old parent has stopped. */
  #watcher: FdWatcher | undefined
  #acceptsStop = false
  #stop: { readonly graceful: boolean; readonly deadline: number } | undefined

  constructor(server: Server) {
    this.#server = server
  }

  async open(handover: Handover | undefined): Promise<void> {
    const fd = handover?.openLink()
    if (fd === undefined) return
    const buffer = Buffer.allocUnsafe(4_096)
    const splitter = new LineSplitter(
      (line) => this.#onLine(line),
      () => this.close(),
    )
    this.#watcher = new FdWatcher(fd, () => {
      const bytes = read(fd, buffer)
      if (bytes > 0) splitter.feed(buffer, bytes)
      else if (!shouldRetryRead(bytes)) this.close()
    }).unref()
    this.#watcher.start()
  }

  requestStop(graceful: boolean): void {
    // Only a quick stop overrides an earlier one.
    if (this.#stop !== undefined && (graceful || !this.#stop.graceful)) return
    const timeoutMs = graceful ? this.#server.options.stopTimeout : quitTimeoutMs
    this.#stop = { graceful, deadline: performance.now() + timeoutMs + exitMarginMs }
    this.#sendStop()
  }

  /**
   * Waits in a stop, because a service manager kills whatever outlives this process. Also waits after
   * a further upgrade, because a stop can reach the old parent only through this one.
   */
  async waitForExit(): Promise<void> {
    const { options, log, hasHandedOver } = this.#server
    const relayUntil = hasHandedOver ? performance.now() + options.leaveTimeout : 0
    const isRunning = (): boolean => this.#watcher !== undefined && this.#acceptsStop
    while (isRunning() && performance.now() < (this.#stop?.deadline ?? relayUntil))
      await sleep(pollIntervalMs)
    if (!isRunning() || this.#stop === undefined) return
    log.warn(
      { event: 'upgrade.old_parent_remains' },
      'the old parent of the upgrade has not stopped in time, and is still running',
    )
  }

  close(): void {
    if (this.#watcher === undefined) return
    this.#watcher.close()
    close(this.#watcher.fd)
    this.#watcher = undefined
  }

  #onLine(line: string): void {
    if (line === stopLines.offer) {
      this.#acceptsStop = true
      this.#sendStop()
    } else receiveLostLineCount(this.#server, line)
  }

  #sendStop(): void {
    if (this.#watcher === undefined || this.#stop === undefined || !this.#acceptsStop) return
    const line = this.#stop.graceful ? stopLines.graceful : stopLines.quick
    // The socket's buffer is empty, so this fails only if the old parent has exited.
    if (writeText(this.#watcher.fd, `${line}\n`) < 0) this.close()
    else
      this.#server.log.info(
        { event: 'upgrade.old_parent_stopping' },
        'the old parent of the upgrade still drains, and stops too',
      )
  }
}
