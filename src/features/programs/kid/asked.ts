/** Parses the arguments of `server.listen()`, in every form that Node.js documents. */

import type { ListenOptions } from 'node:net'

/** The normalized arguments of `listen()`: a path, a port or a descriptor. */
export interface Asked {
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

const lastPort = 65_535

/**
 * Returns undefined for calls that Node.js must handle: a handle that the program opened itself, or
 * invalid arguments, for which Node.js throws the right error.
 */
export function askedOf(given: readonly unknown[]): Asked | undefined {
  const args = given.filter((arg, i) => arg !== undefined || i === 0)
  const last = args.at(-1)
  const callback = typeof last === 'function' ? { callback: last as () => void } : {}
  if (typeof last === 'function') args.pop()
  const [first, second] = args
  if (typeof first === 'object' && first !== null) {
    const place = placeOf(first)
    return place && { ...place, ...callback, options: first }
  }
  const place = placeFrom(first)
  const host = typeof second === 'string' ? { host: second } : {}
  return place && { ...place, ...('port' in place ? host : {}), ...callback }
}

/** Parses the form `listen({ port, host, path, signal })`. */
function placeOf(options: ListenOptions & { fd?: number }): Asked | undefined {
  const { port, host, path, fd, signal } = options
  // `_handle` is the name in old versions of Node.js.
  const hasHandle = Object.keys(options).some((name) => /^_?handle$/.test(name))
  if (hasHandle) return undefined
  if (signal !== undefined && !(signal instanceof AbortSignal)) return undefined
  const rest = signal === undefined ? {} : { signal }
  if (typeof fd === 'number') return { fd, ...rest }
  if (port === undefined && typeof path === 'string') return { path, ...rest }
  if (!('port' in options)) return undefined
  const place = placeFrom(port)
  if (place === undefined || 'path' in place) return undefined
  return { ...place, ...(typeof host === 'string' ? { host } : {}), ...rest }
}

/** Like Node.js, treats a non-numeric string as the path of a Unix socket. */
function placeFrom(given: unknown): { port: number } | { path: string } | undefined {
  if (given === undefined || given === null) return { port: 0 }
  if (typeof given !== 'number' && typeof given !== 'string') return undefined
  const port = Number(given)
  if (typeof given === 'string' && !(port >= 0)) return { path: given }
  const isPort = Number.isInteger(port) && port >= 0 && port <= lastPort
  return isPort && String(given).trim() !== '' ? { port } : undefined
}
