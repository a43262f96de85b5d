/**
 * What the supervisor of a list of servers answers on its control socket. Commands of other
 * releases read these fields, so they may only be extended.
 */

/**
 * `resting` is the backoff before a restart. A `failed` server is not restarted until the next
 * reload, and an `ended` one was stopped or has finished.
 */
export type ServerState = 'starting' | 'up' | 'resting' | 'ended' | 'failed'

export interface ListMemberReport {
  readonly name: string
  readonly state: ServerState
  /** The pid of its parent; undefined if it is not running. */
  readonly pid?: number | undefined
  /** How often the supervisor has started it again. */
  readonly restarts: number
}

/** The response to `GET /status`. */
export interface ListReport {
  /** The pid of the supervisor. */
  readonly pid: number
  /** The configuration file, as an absolute path that may go through symlinks. */
  readonly file: string
  readonly isStopping: boolean
  readonly servers: readonly ListMemberReport[]
}

/** The response to `POST /apply`. */
export interface ListChanges {
  /** Servers that are new in the file, or had failed. `POST /wait` has the result of each start. */
  readonly started: readonly string[]
  /** Servers that are no longer in the file. Those that were running still are. */
  readonly removed: readonly string[]
}
