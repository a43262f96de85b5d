/** What a feature can do in a kid. The kernel calls these functions, and knows nothing else of features. */

import type { Server } from 'node:http'
import type { HttpKind, Serve } from '../kernel/contract.js'
import type {
  Handler,
  HandlerModule,
  KidListener,
  LoadedModule,
} from '../kernel/handler/handler.js'

export interface KidFeature {
  /** Serves the connections, in place of a handler module. */
  serve?(): Promise<Serving>
  /** Makes a handler of what a module exports. Otherwise that is a function for sockets. */
  speak?(module: LoadedModule, path: string): Promise<Spoken>
  /** Makes a handler that gets each connection first. */
  receive?(handler: Handler, spoken?: Spoken): Promise<Handler>
  /** The handler has been loaded, and none of its hooks was called. */
  loaded?(): void
  /** The hook `preload` was called. */
  warm?(service: Serving): Promise<void>
  /** The kid has served its last connection. It waits for this for so many milliseconds at most. */
  finish?(patience: number): Promise<void>
  /** Nothing more is to be said. `quits`: the server drops everything. */
  close?(quits: boolean): unknown
}

/** What a module speaks. */
export interface Spoken {
  readonly handler: Handler
  /** Ends the app behind it. */
  readonly end?: () => Promise<void>
  /** Those that it speaks with clients of TLS, if it does not leave that to them. */
  readonly protocols?: string[]
  readonly httpAt?: Serving['httpAt']
  /** The server of an app. */
  readonly server?: Server
}

/** What a module may export beside its handler. */
type Hooks = {
  readonly [Name in Exclude<keyof HandlerModule, 'default'>]?: HandlerModule[Name] | undefined
}

/** What serves the connections, and what to await before the first connection and after the last. */
export interface Serving {
  readonly serve: Serve
  /** Whether the clients of a listener speak HTTP. Only their requests are reordered in an overload. */
  readonly httpAt?: (listener: KidListener) => HttpKind
  /** What else a module exports. */
  readonly hooks?: Hooks
  /** The kid is up. */
  readonly up?: () => void
  /** Settles when the app has done what it does after its responses, or when the time has come. */
  readonly finish?: (() => Promise<void>) | undefined
  /** Ends the app, after its last connection and before `teardown`. */
  readonly end?: (() => Promise<void>) | undefined
}
