/**
 * The subset of the options that the core uses. The parent builds it at startup and on each reload.
 */

import type { Policies } from '../options/policies.js'
import type { OptionNamesReadBy, Options } from '../options/registry.js'

/** An option that is off, 'never' or unlimited has the value `Infinity` here. */
type OffAsInfinity<Value> = Exclude<Value, undefined | 'never'>

type CoreOptions = { [Name in OptionNamesReadBy<'core'>]: OffAsInfinity<Options[Name]> }

/** The options that the core reads, the policies and derived values. Durations are in milliseconds. */
export interface CoreSettings extends CoreOptions, Policies {
  /**
   * Whether a kid that misses `readyTimeout` is sent `leave` before SIGKILL, so that its app
   * can clean up.
   */
  drainsOnReadyTimeout: boolean
  /** Per initial listener: whether the length of its backlog can be read. */
  isBacklogLengthKnown: readonly boolean[]
  /**
   * Whether apps call listen() themselves. Each kid then serves only the listeners that it
   * requested.
   */
  appsCallListen: boolean
  /** The minimum number of kids: the size of a fixed pool. */
  minKids: number
  /** Whether the kids record how busy they are, which only preforkd's own do. */
  measuresLoad: boolean
  /**
   * Whether the kid runtime enforces `connectionTimeout`, instead of the parent killing the kid.
   */
  kidEnforcesConnectionTimeout: boolean
  /**
   * Whether a kid serves its connections sequentially. Its slots are then a batch size: it takes
   * the next order after the whole batch, and each connection's timeout starts when the previous
   * one ends.
   */
  isSequential: boolean
  /** Whether kids may have idle connections, and so need `pressure` notices during an overload. */
  sendsPressureNotices: boolean
  /**
   * False for servers that call accept() themselves: they get no orders, their listeners are not
   * watched, and they count as up after a fixed delay.
   */
  takesOrders: boolean
  /** Whether the first kid of a generation starts alone, and the others only once it is up. */
  startsFirstKidAlone: boolean
  /** Whether a kid without connections may have work that only it knows of: see retirement.ts. */
  mayHavePendingWork: boolean
  /** Whether the kids are preforkd's own, and run a handler. */
  runsHandler: boolean
  /** Whether that handler serves raw TCP, so that the reload check may move its clients. */
  runsTcpHandler: boolean
  /** Whether the kids run an app. */
  runsApp: boolean
  /** Whether the kids start a program for each connection. */
  runsPrograms: boolean
  /** Whether a failed first start is retried without limit. */
  retriesStart: boolean
  /** False with `listen: 'off'`. */
  hasClients: boolean
  /** Whether the only kids are those of scheduled runs: see scheduled-runs.ts. */
  isScheduled: boolean
  /** The minimum time between two spawns. */
  minSpawnIntervalMs: number
  /** The factor on the thresholds for a slow machine: see system/time-scale.ts. */
  timeScale: number
}
