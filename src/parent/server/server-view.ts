/** What a feature gets of its server. */

import type { PreforkdError } from '../../common/errors.js'
import type { EventLogger } from '../../common/log-events.js'
import type { Listener } from '../../system/sockets/listeners.js'
import type { ReloadKind } from '../loop/features.js'
import type { ParentView } from '../loop/parent-view.js'
import type { SymlinkHistory } from '../loop/releases.js'
import type { Reporter } from '../reporting/reporter.js'
import type { ConnectionReport } from './connection-reports.js'
import type { Preforker } from './preforker.js'
import type { ReloadMode } from './reload-mode.js'
import type { ReloadReport, RollbackResult } from './reloads.js'
import type { ServerState } from './states.js'

/** The public API, and a read-only view of the inside. */
export interface ServerView extends Omit<Preforker, 'log'> {
  readonly log: EventLogger
  /** What the server is doing: see states.ts. */
  readonly state: ServerState
  /** The parent, from when it starts spawning kids. It stays set after the stop. */
  readonly parent: ParentView | undefined
  /** All listeners, by number. */
  readonly allListeners: readonly Listener[]
  /** How many listeners, counted from the first, come from socket activation. */
  readonly activatedListenerCount: number
  /** Writes log lines and emits events. */
  readonly reporter: Reporter
  /** The service that runs this server, if there is one. */
  readonly service: ServerService | undefined
  /** What the last successful reload has deployed. */
  readonly lastReload: ReloadReport | undefined
  /** The kind of the current or last reload. */
  readonly reloadKind: ReloadKind
  /** Whether a new parent has taken over the listeners. */
  readonly hasHandedOver: boolean
  /** A kid's report on its connections; empty if it does not answer within `timeoutMs`. */
  requestConnectionReport(kid: number, timeoutMs: number): Promise<ConnectionReport | undefined>
  /** The symlinks that lead to the current release. */
  listSymlinks(): readonly SymlinkHistory[]
  /** Logs a fatal error and stops the server; `closed` rejects with the error. */
  stopWithError(reason: PreforkdError): void
}

/** What `upgrade --update-env` takes from its caller. */
export interface UpgradeEnvironment {
  /** The absolute path of a Node.js. */
  readonly node: string
  readonly variables: Readonly<Record<string, string>>
}

/** The operations that a service (`preforkd/service`) provides for its server. */
export interface ServerService {
  reload(mode?: ReloadMode): Promise<unknown>
  /** Merges variables into the environment, and reloads. */
  reloadWithEnvironment(
    variables: Readonly<Record<string, string>>,
    mode?: ReloadMode,
  ): Promise<unknown>
  rollback(): Promise<RollbackResult>
  stop(options: { graceful: boolean }): Promise<void>
  upgrade(): Promise<void>
  /** Like `upgrade`, with another Node.js and further variables. If forced, it may drop ports. */
  upgradeWith(environment: UpgradeEnvironment | undefined, isForced: boolean): Promise<void>
  /** Whether `preforkd ctl upgrade` can reach this server, and would not be refused. */
  canUpgrade(): boolean
  /** What the last reload or upgrade could not apply. */
  warnings(): readonly string[]
  /** The source of an option, such as a flag or a file; empty if unknown. */
  originOf(name: string): string
  /** The configuration files that the options come from. */
  configFiles(): readonly string[]
  startIdentity(): StartIdentity | undefined
}

/** Tells the starts of the command apart. Other releases compare it with their own. */
export interface StartIdentity {
  /** The working directory, with its symlinks. */
  readonly directory: string
  readonly hash: string
  /** For a named server: without the file's app, arguments and env files. */
  readonly namedHash?: string
  /** The same, with a command such as `npm start` in place of what it runs. */
  readonly commandHash?: string
}
