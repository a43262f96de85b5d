/**
 * The requests that the processes of a unit send their parent, and its replies. A line of JSON
 * each.
 */

import { constants } from 'node:os'
import { MAX_COUNT } from '../../../protocol/limits.js'

/** A request names at most a few hundred listeners. */
export const maxRequestBytes = 4_096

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
  /** It has forked. */
  | { readonly type: 'spawned'; readonly kid: number; readonly pid: number }
  /** It has reaped a worker, or could not spawn it. */
  | ({ readonly type: 'exit'; readonly kid: number } & WorkerExit)
  /** The primary or one of its workers has called `process.send('ready')`. */
  | { readonly type: 'ready'; readonly kid: number }
  /** The sender serves one of the listeners that the option `listen` names, or no longer does. */
  | { readonly type: 'listens'; readonly listener: number; readonly on: boolean }

export interface WorkerExit {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  /** The program has not asked for this end. */
  readonly isCrash: boolean
  /** The program has forked again since the worker disconnected. */
  readonly isReplaced: boolean
}

/** What makes a new process a kid. */
export interface WorkerPlan {
  readonly kid: number
  readonly env: Readonly<Record<string, string>>
  /** The flags of Node.js that open its inspector for the parent, and those that load our code. */
  readonly inspectorFlags: readonly string[]
  readonly preloadFlags: readonly string[]
  /** Where the worker expects each of the parent's connections, in the order of their arrival. */
  readonly pipes: readonly { readonly fd: number; readonly isNonBlocking: boolean }[]
  /** Where it expects our code, followed by the addon; undefined if it loads them from disk. */
  readonly programFd: number | undefined
}

/** Only a `fork` gets more than an empty object. */
export interface UnitReply {
  readonly plan?: WorkerPlan
  readonly error?: string
}

/** The abstract name of the socket in a `fork`. The prefix keeps a kid from naming any other. */
export function socketNameOf(token: string): string {
  return `\0preforkd-fork-${token}`
}

const isCount = (value: unknown) =>
  Number.isInteger(value) && Number(value) >= 0 && Number(value) <= MAX_COUNT
const isPositive = (value: unknown) => Number.isSafeInteger(value) && Number(value) > 0
const isBoolean = (value: unknown) => typeof value === 'boolean'

const fieldsOf: Record<UnitRequest['type'], Record<string, (value: unknown) => boolean>> = {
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

/** Parses a line without its newline. Returns undefined if it is no valid request. */
export function parseUnitRequest(line: string): UnitRequest | undefined {
  let request: Record<string, unknown> | null
  try {
    request = JSON.parse(line)
  } catch {
    return undefined
  }
  const type = request?.type
  if (typeof type !== 'string' || !Object.hasOwn(fieldsOf, type)) return undefined
  const fields = Object.entries(fieldsOf[type as UnitRequest['type']])
  return fields.every(([name, isValid]) => isValid(request?.[name]))
    ? (request as unknown as UnitRequest)
    : undefined
}
