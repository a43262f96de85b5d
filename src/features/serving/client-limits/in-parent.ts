/**
 * The parent's side of `allowFrom` and `maxPerClient`. It provides the file in which kids count
 * connections, and counts their refusals. It never sees a connection.
 */

import type { KidResource } from '../../../parent/kids/spawn/kid-resource.js'
import type { KidSpec } from '../../../parent/kids/spawn/kid-spec.js'
import type { Handover, ParentFeature } from '../../../parent/loop/features.js'
import type { ServerStats, StatusSource } from '../../../parent/reporting/feature-stats.js'
import { type Metric, seriesByLabel } from '../../../parent/reporting/metric-rows.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import { hasClientLimits } from '../../../protocol/kid-settings.js'
import { close } from '../../../system/descriptors.js'
import { RefusalLog } from './parent/refusal-log.js'
import { openLockFile } from './system/lock-file.js'

export class ClientLimits implements ParentFeature, StatusSource {
  readonly #server: ServerView
  /** Both are created for the first kid that needs them, and outlast every reload. */
  #lockFd: number | undefined
  #refusalLog: RefusalLog | undefined

  constructor(server: ServerView) {
    this.#server = server
  }

  /** The lock file, which a new parent inherits so that old and new kids count together. */
  get lockFd(): number | undefined {
    return this.#lockFd
  }

  async open(handover: Handover | undefined): Promise<void> {
    this.#lockFd = handover?.takeClientLocks()
  }

  createKidResource({ options }: KidSpec): KidResource | undefined {
    if (!hasClientLimits(options)) return undefined
    this.#refusalLog ??= new RefusalLog(this.#server)
    const log = this.#refusalLog
    return {
      fds: options.maxPerClient === undefined ? {} : { clientLocksFd: this.#openLockFile() },
      notificationHandlers: {
        connectionsRefused(refusals) {
          log.add(refusals)
          log.flush()
        },
      },
    }
  }

  onTick(): void {
    this.#refusalLog?.flush()
  }

  close(): void {
    this.#refusalLog?.flush(true)
    if (this.#lockFd !== undefined) close(this.#lockFd)
    this.#lockFd = undefined
  }

  serverStats(): ServerStats {
    return this.#refusalLog === undefined ? {} : { refused: { ...this.#refusalLog.totals } }
  }

  metrics({ refused }: ServerStats): Metric[] {
    if (refused === undefined) return []
    const help = 'Connections that allowFrom or maxPerClient has refused.'
    const series = seriesByLabel('reason', Object.entries(refused))
    return [['counter', 'connections_refused_total', help, series]]
  }

  #openLockFile(): number {
    this.#lockFd ??= openLockFile()
    return this.#lockFd
  }
}
