/** Reads the timeouts that an app has set on its own HTTP server. */

import { createServer, type Server } from 'node:http'
import type { HttpLimits } from './limits.js'

/** The defaults of Node.js, in milliseconds. */
const nodeDefaults = { headersTimeout: 60_000, requestTimeout: 300_000 }
/** The default of `server.keepAliveTimeoutBuffer`. */
const defaultKeepAliveBufferMs = 1_000

let cachedServer: Server | undefined

/** Has Node's defaults, which depend on the version. Created lazily, because few kids need it. */
function defaultServer(): Server {
  cachedServer ??= createServer()
  return cachedServer
}

/** Whether this release of Node.js adds anything to `keepAliveTimeout`: from 20.18 and 22.9 on. */
export function hasKeepAliveBuffer(version: string): boolean {
  const [major = 0, minor = 0] = version.split('.').map(Number)
  return major === 20 ? minor >= 18 : major > 22 || (major === 22 && minor >= 9)
}

const nodeHasKeepAliveBuffer = hasKeepAliveBuffer(process.versions.node)

/** What Node.js adds to `keepAliveTimeout` for its timer. Before 22.19, it ignores the setting. */
export function nodeKeepAliveBufferMs(server: object): number {
  if (!nodeHasKeepAliveBuffer) return 0
  const { keepAliveTimeoutBuffer: bufferMs = -1 } = server as { keepAliveTimeoutBuffer?: number }
  const isUsed =
    Number.isFinite(bufferMs) && bufferMs >= 0 && 'keepAliveTimeoutBuffer' in defaultServer()
  return isUsed ? bufferMs : defaultKeepAliveBufferMs
}

/**
 * Returns limits that fall back to the server's own settings unless they were set explicitly. The
 * getters read the server each time, as Node.js does, because apps often change timeouts after
 * `listen()`. A headersTimeout or requestTimeout of 0 or Node's default is ignored: Node.js
 * enforces neither on a server that does not listen, and a kid must not wait forever.
 */
export function withServerLimits(limits: HttpLimits, server: Partial<Server>): HttpLimits {
  const serverValue = (name: keyof typeof nodeDefaults): number | undefined => {
    const value = server[name] ?? 0
    const isSet = value > 0 && value !== nodeDefaults[name] && !limits.overrides.includes(name)
    return isSet ? value : undefined
  }
  const isKeepAliveExplicit = limits.overrides.includes('keepAliveTimeout')
  return {
    ...limits,
    get headersTimeout() {
      return serverValue('headersTimeout') ?? limits.headersTimeout
    },
    get requestTimeout() {
      return serverValue('requestTimeout') ?? limits.requestTimeout
    },
    get leastRate() {
      return serverValue('requestTimeout') === undefined
        ? limits.leastRate
        : Number.POSITIVE_INFINITY
    },
    get keepAliveTimeout() {
      // In Node.js, 0 means no limit. An HTTP/2 server has no such setting.
      return isKeepAliveExplicit
        ? limits.keepAliveTimeout
        : server.keepAliveTimeout || Number.POSITIVE_INFINITY
    },
    get isDefaultKeepAlive() {
      return !isKeepAliveExplicit && server.keepAliveTimeout === defaultServer().keepAliveTimeout
    },
    get keepAliveBufferMs() {
      const { keepAliveTimeoutBuffer } = server as { keepAliveTimeoutBuffer?: number }
      return keepAliveTimeoutBuffer ?? defaultKeepAliveBufferMs
    },
  }
}
