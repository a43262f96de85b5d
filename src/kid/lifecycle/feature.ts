/**
 * The hooks through which features extend a kid. The kid runtime knows features only by this
 * interface.
 */

import type { Server } from 'node:http'
import type { HttpKind, Serve } from '../runtime/contract.js'
import type {
  Handler,
  HandlerModule,
  KidListener,
  LoadedModule,
} from '../runtime/handler/handler.js'
import type { PendingWorkScope } from './drain-rules/facts.js'
import type { PendingItem } from './drain-rules/pending-items.js'

export interface KidFeature {
  /** Provides what serves the connections, such as a handler module or a program. */
  serve?(): Promise<KidService>
  /**
   * Builds a handler from a module's exports, for a protocol such as HTTP. Without this hook, the
   * default export is a socket handler.
   */
  createProtocolHandler?(module: LoadedModule, path: string): Promise<ProtocolHandler>
  /** Wraps the handler, to process each connection first. */
  wrapHandler?(handler: Handler, protocolHandler?: ProtocolHandler): Promise<Handler>
  /** Called after the handler has loaded and before its hooks run. */
  onHandlerLoaded?(): void
  /** Called after the module's `preload` hook. */
  warmUp?(service: KidService): Promise<void>
  /** Called after the last connection. Must settle within `timeoutMs`. */
  flushBeforeExit?(timeoutMs: number): Promise<void>
  /**
   * Called last, just before the kid exits. `isQuickStop`: the server is dropping all connections.
   */
  close?(isQuickStop: boolean): unknown
}

/** The handler that a protocol builds from a module. */
export interface ProtocolHandler {
  readonly handler: Handler
  /** Shuts down the app behind the handler. */
  readonly end?: () => Promise<void>
  /** The ALPN protocols to offer to TLS clients, if any. */
  readonly alpnProtocols?: string[]
  readonly httpKindOfListener?: KidService['httpKindOfListener']
  /** The app's server. */
  readonly server?: Server
}

/** The optional exports of a handler module. */
type HandlerModuleHooks = {
  readonly [Name in Exclude<keyof HandlerModule, 'default'>]?: HandlerModule[Name] | undefined
}

/**
 * The function that serves connections, and the hooks to run before the first and after the last
 * one.
 */
export interface KidService {
  readonly serve: Serve
  /** Whether a listener carries HTTP. Only HTTP requests are reordered in an overload. */
  readonly httpKindOfListener?: (listener: KidListener) => HttpKind
  /** The module's optional exports. */
  readonly hooks?: HandlerModuleHooks
  /** The kid is up. */
  readonly onKidUp?: () => void
  /** The work of the app or handler outside of its responses, if that is tracked. */
  readonly pendingWork?: (isSignalled: boolean) => TrackedWork | undefined
  /** Called once in a drain, if nobody accepts new clients until this kid has exited. */
  readonly onBlockingClients?: () => void
  /** Whether there is work that the drain of a surplus kid could cut. */
  readonly isWorking?: (() => Promise<boolean>) | undefined
  /** Whether other kids would still send messages to this one, as their primary. */
  readonly isNeededAsPrimary?: (() => Promise<boolean>) | undefined
  /** Shuts down the app, after its last connection and before `teardown`. */
  readonly end?: (() => Promise<void>) | undefined
}

export interface TrackedWork {
  /** Calls `pause`, during which it watches for computations. Then lists what is pending. */
  poll(pause: () => Promise<void>, scope: PendingWorkScope): Promise<PendingItem[]>
  /** Lists what is pending without a pause, and so without computations. */
  peek?(scope: PendingWorkScope): PendingItem[]
  /** Called around SIGTERM listeners and `teardown`, to tell their timers from those of requests. */
  beforeListeners?(): void
  afterListeners?(): void
  /** The intervals that exist now stop counting as work, and skip each run unless `mayRun`. */
  suspendIntervals?(mayRun: () => boolean): void
  /** The work that was pending before the signal, and still is. Can be called during the exit. */
  listLeftovers?(scope: PendingWorkScope): PendingItem[]
}
