/**
 * The requests from a unit's processes to the parent, and its replies. Each is one line of JSON.
 */

import { constants } from 'node:os'
import { MAX_CONNECTION_COUNT } from '../../../../protocol/limits.js'

/** A request names at most a few hundred listeners. */
export const maxRequestBytes = 5_120

export type UnitRequest =
  /**
   * The primary is about to fork. The parent connects to `socket` once for each pipe of the worker,
   * whose descriptors begin at `firstFd`. `listeners` are those that the primary serves itself.
   */
  | {
      readonly type: 'fork'
      readonly socket: string
      readonly firstFd: number
      readonly index: number
      readonly listeners: readonly number[]
    }
  /** The primary has spawned a worker. */
  | { readonly type: 'spawned'; readonly kid: number; readonly pid: number }
  /** The primary has reaped a worker, or could not spawn it. */
  | ({ readonly type: 'exit'; readonly kid: number } & WorkerExit)
  /** The primary or one of its workers has called `process.send('ready')`. */
  | { readonly type: 'ready'; readonly kid: number }
  /** The sender has started or stopped serving a listener from the option `listen`. */
  | { readonly type: 'listens'; readonly listener: number; readonly on: boolean }

export interface WorkerExit {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  /** The app did not request this exit. */
  readonly isCrash: boolean
  /** The app has forked again since the worker disconnected. */
  readonly isReplaced: boolean
}

/** Everything that a primary needs to start a worker as a kid. */
export interface WorkerPlan {
  readonly kid: number
  readonly env: Readonly<Record<string, string>>
  /** The Node.js flags that let the parent open the inspector, and those that preload our code. */
  readonly inspectorFlags: readonly string[]
  readonly preloadFlags: readonly string[]
  /** The parent's connections, in order of arrival. */
  readonly pipes: readonly WorkerPipe[]
  /**
   * The worker's descriptor for the kid bundle, followed by the addon; undefined to load from disk.
   */
  readonly programFd: number | undefined
}

interface WorkerPipe {
  /** Its descriptor in the worker. */
  readonly fd: number
  readonly isNonBlocking: boolean
  /** Whether the parent has connected to the socket file, or else to the abstract socket. */
  readonly usesFile: boolean
}

/** Empty for all requests except `fork`. */
export interface UnitReply {
  readonly plan?: WorkerPlan
  readonly error?: string
}

/** The abstract socket name for a `fork`. The prefix keeps a kid from naming any other socket. */
export function socketNameOf(token: string): string {
  return `\0preforkd-fork-${token}`
}

/** The socket file for a `fork`. TMPDIR is ignored, because the app may have changed it. */
export function socketPathOf(token: string): string {
  return `/tmp/preforkd-fork-${token}`
}

const isCount = (value: unknown) =>
  Number.isInteger(value) && Number(value) >= 0 && Number(value) <= MAX_CONNECTION_COUNT
const isPositive = (value: unknown) => Number.isSafeInteger(value) && Number(value) > 0
const isBoolean = (value: unknown) => typeof value === 'boolean'

const fieldValidators: Record<UnitRequest['type'], Record<string, (value: unknown) => boolean>> = {
  fork: {
    socket: (value) => typeof value === 'string' && /^[\w-]{1,64}$/.test(value),
    firstFd: isCount,
    index: isCount,
    listeners: (value) => Array.isArray(value) && value.every(isCount),
  },
  spawned: { kid: isPositive, pid: (value) => isPositive(value) && Number(value) < 2 ** 31 },
  exit: {
    kid: isPositive,
    code: (value) => value === null || Number.isInteger(value),
    signal: (value) =>
      value === null || (typeof value === 'string' && Object.hasOwn(constants.signals, value)),
    isCrash: isBoolean,
    isReplaced: isBoolean,
  },
  ready: { kid: isPositive },
  listens: { listener: isCount, on: isBoolean },
}

/** Parses a line without its newline. Returns undefined if it is invalid. */
export function parseUnitRequest(line: string): UnitRequest | undefined {
  let request: Record<string, unknown> | null
  try {
    request = JSON.parse(line)
  } catch {
    return undefined
  }
  const type = request?.type
  if (typeof type !== 'string' || !Object.hasOwn(fieldValidators, type)) return undefined
  const fields = Object.entries(fieldValidators[type as UnitRequest['type']])
  return fields.every(([name, isValid]) => isValid(request?.[name]))
    ? (request as unknown as UnitRequest)
    : undefined
}
