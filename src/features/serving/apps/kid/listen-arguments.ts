/** Parses the arguments of `server.listen()`, in every form that Node.js documents. */

import type { ListenOptions } from 'node:net'
import { loadBuiltinModule } from '../../../../common/builtins.js'

/** The normalized arguments of `listen()`: a path, a port or a descriptor. */
export interface ListenRequest {
  readonly path?: string
  /** A descriptor that is already open. */
  readonly fd?: number
  /** 0 means any free port. */
  readonly port?: number
  readonly host?: string
  readonly signal?: AbortSignal
  /** The original options object, if there was one. */
  readonly options?: ListenOptions
  readonly callback?: () => void
}

const maxPort = 65_535

/**
 * Returns undefined for calls that Node.js must handle: a handle that the app opened itself, or
 * invalid arguments, for which Node.js throws the right error.
 */
export function parseListenArguments(input: readonly unknown[]): ListenRequest | undefined {
  const args = input.filter((arg, i) => arg !== undefined || i === 0)
  const lastArg = args.at(-1)
  const callback = typeof lastArg === 'function' ? { callback: lastArg as () => void } : {}
  if (typeof lastArg === 'function') args.pop()
  const [first, second] = args
  if (typeof first === 'object' && first !== null) {
    const target = parseListenOptions(first)
    return target && { ...target, ...callback, options: first }
  }
  const target = parsePortOrPath(first)
  const host = typeof second === 'string' ? { host: second } : {}
  return target && { ...target, ...('port' in target ? host : {}), ...callback }
}

/** Whether the first argument of `listen()` is a `net.BoundSocket`, or has one as its `handle`. */
export function isBoundSocket(target: unknown): boolean {
  const { BoundSocket } = loadBuiltinModule('net') as { BoundSocket?: new () => object }
  const { handle = target } = (target ?? {}) as { handle?: unknown }
  return BoundSocket !== undefined && handle instanceof BoundSocket
}

/** Parses the form `listen({ port, host, path, signal })`. */
function parseListenOptions(options: ListenOptions & { fd?: number }): ListenRequest | undefined {
  const { port, host, path, fd, signal } = options
  // Old versions of Node.js spell this option with a leading underscore.
  const hasHandle = Object.keys(options).some((name) => /^_?handle$/.test(name))
  if (hasHandle) return undefined
  if (signal !== undefined && !(signal instanceof AbortSignal)) return undefined
  const signalOption = signal === undefined ? {} : { signal }
  if (typeof fd === 'number') return { fd, ...signalOption }
  if (port === undefined && typeof path === 'string') return { path, ...signalOption }
  if (!('port' in options)) return undefined
  const target = parsePortOrPath(port)
  if (target === undefined || 'path' in target) return undefined
  return { ...target, ...(typeof host === 'string' ? { host } : {}), ...signalOption }
}

/** Like Node.js, treats a non-numeric string as the path of a Unix socket. */
function parsePortOrPath(input: unknown): { port: number } | { path: string } | undefined {
  if (input === undefined || input === null) return { port: 0 }
  if (typeof input !== 'number' && typeof input !== 'string') return undefined
  const port = Number(input)
  if (typeof input === 'string' && !(port >= 0)) return { path: input }
  const isPort = Number.isInteger(port) && port >= 0 && port <= maxPort
  return isPort && String(input).trim() !== '' ? { port } : undefined
}
