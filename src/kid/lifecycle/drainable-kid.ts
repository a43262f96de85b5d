/** What the parts of a drain need of their kid. `KidProcess` documents the members. */

import type { LogEvent } from '../../common/log-events.js'
import type { Status } from '../../protocol/statuses.js'
import type { Loop } from '../runtime/loop/loop.js'
import type { NotificationWriter } from '../runtime/notification-writer.js'
import type { PendingItem } from './drain-rules/pending-items.js'
import type { ConnectionHolder } from './draining-connections.js'
import type { KidFeature, KidService, TrackedWork } from './feature.js'
import type { SignalledKid } from './shutdown-signal.js'

export interface DrainableKid extends SignalledKid, ConnectionHolder {
  readonly loop: Loop
  readonly notifications: NotificationWriter
  readonly features: readonly KidFeature[]
  readonly service: KidService | undefined
  readonly startupWork: TrackedWork | undefined
  readonly isSetUp: boolean
  readonly isInClusterUnit: boolean
  readonly isInterrupted: boolean
  readonly pendingWorkers: (() => PendingItem[]) | undefined
  beforeShutdownSignal: ((hasHandler: boolean) => Promise<void>) | undefined
  stopAccepting(): void
  sendStatus(status: Status): void
  runExitHooks(): Promise<void>
  runAndLogErrors(event: LogEvent, failure: string, action: () => unknown): Promise<void>
}
