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
  loaded?(): void
  /** Called after the module's `preload` hook. */
  warm?(service: KidService): Promise<void>
  /** Called after the last connection. Must settle within `timeoutMs`. */
  finish?(timeoutMs: number): Promise<void>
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
  readonly protocols?: string[]
  readonly httpKindAt?: KidService['httpKindAt']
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
  readonly httpKindAt?: (listener: KidListener) => HttpKind
  /** The module's optional exports. */
  readonly hooks?: HandlerModuleHooks
  /** The kid is up. */
  readonly up?: () => void
  /** Settles when the app's pending work is done, or at the drain deadline. */
  readonly finish?: (() => Promise<void>) | undefined
  /** Shuts down the app, after its last connection and before `teardown`. */
  readonly end?: (() => Promise<void>) | undefined
}
