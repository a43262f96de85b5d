/** Reads the timeouts that an app has set on its own HTTP server. */

import { createServer, type Server } from 'node:http'
import type { HttpLimits } from './limits.js'

/** The defaults of Node.js, in milliseconds. */
const unset = { headersTimeout: 60_000, requestTimeout: 300_000 }
/** The default of `server.keepAliveTimeoutBuffer`. */
const usualBuffer = 1_000

let usual: number | undefined

/**
 * Node's default `keepAliveTimeout`, which depends on the version. Computed lazily, because few
 * kids need it.
 */
function usualKeepAlive(): number {
  usual ??= createServer().keepAliveTimeout
  return usual
}

/**
 * Returns limits that fall back to the server's own settings unless they were set explicitly. The
 * getters read the server each time, as Node.js does, because programs often change timeouts after
 * `listen()`. A headersTimeout or requestTimeout of 0 or Node's default is ignored: Node.js
 * enforces neither on a server that does not listen, and a kid must not wait forever.
 */
export function ownLimits(limits: HttpLimits, server: Partial<Server>): HttpLimits {
  const setTo = (name: keyof typeof unset): number | undefined => {
    const value = server[name] ?? 0
    const isSet = value > 0 && value !== unset[name] && !limits.given.includes(name)
    return isSet ? value : undefined
  }
  const keepAliveGiven = limits.given.includes('keepAliveTimeout')
  return {
    ...limits,
    get headersTimeout() {
      return setTo('headersTimeout') ?? limits.headersTimeout
    },
    get requestTimeout() {
      return setTo('requestTimeout') ?? limits.requestTimeout
    },
    get leastRate() {
      return setTo('requestTimeout') === undefined ? limits.leastRate : Number.POSITIVE_INFINITY
    },
    get keepAliveTimeout() {
      // In Node.js, 0 means no limit. An HTTP/2 server has no such setting.
      return keepAliveGiven
        ? limits.keepAliveTimeout
        : server.keepAliveTimeout || Number.POSITIVE_INFINITY
    },
    get isUsual() {
      return !keepAliveGiven && server.keepAliveTimeout === usualKeepAlive()
    },
    get keepAliveBuffer() {
      const { keepAliveTimeoutBuffer } = server as { keepAliveTimeoutBuffer?: number }
      return keepAliveTimeoutBuffer ?? usualBuffer
    },
  }
}
