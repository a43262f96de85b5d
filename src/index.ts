/** The public API. Only re-exports. */

import './common/unbundled.js'

export {
  InternalError,
  KidError,
  KidStopError,
  ListenError,
  NoRestartError,
  PreforkdError,
  SystemError,
  UsageError,
} from './common/errors.js'
export type { Counters } from './core/counters.js'
export type { KillReason } from './core/events.js'
export type { KidState } from './core/kids/kid-states.js'
export type { Phase } from './core/state.js'
export { createPreforker } from './features/create-preforker.js'
export type {
  Detached,
  Handler,
  HandlerModule,
  Kid,
  KidListener,
} from './kid/runtime/handler/handler.js'
export type {
  CrashEvent,
  HealthEvent,
  KidExitEvent,
  KidKillEvent,
  ReloadEvent,
} from './options/definitions/hooks.js'
export type { ListenAddress, ServerAddress, SocketAddress } from './options/listen-address.js'
export type { Duration, Size } from './options/option-kinds.js'
export type {
  Hooks,
  LogLevel,
  OptionName,
  Options,
  PreforkerConfig,
  PreforkerOptions,
} from './options/registry.js'
export type { Command, Protocol, ServeTarget } from './options/serve-target.js'
export type { ReleaseStatus } from './parent/loop/releases.js'
export type { PreforkerEvents } from './parent/reporting/events.js'
export type { CanaryStatus, ComparedRelease } from './parent/server/canary-status.js'
export type { DetachedStatus } from './parent/server/connection-reports.js'
export type { Preforker } from './parent/server/preforker.js'
export type { ReloadMode } from './parent/server/reload-mode.js'
export type { ReloadResult, RollbackResult } from './parent/server/reloads.js'
export type {
  DisplayedKidState,
  KidStatus,
  ListenerStatus,
  ServerStatus,
  StatusCounters,
} from './parent/server/status.js'
export type {
  Answerer,
  Answers,
  Data,
  Expiry,
  KidAnswerer,
  KidMessage,
  MessageListener,
  ServerStore,
  SharedStore,
  StoreLimits,
} from './protocol/messaging.js'
