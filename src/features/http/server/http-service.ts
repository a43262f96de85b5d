/**
 * Builds the connection handler that serves an HTTP app. Used by kids and by `http()` in handler
 * modules.
 */

import type { Server } from 'node:http'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { KidError } from '../../../errors.js'
import type { Handler } from '../../../kid/kernel/handler/handler.js'
import { serviceOfHandler } from '../../../kid/kernel/handler/shared-names.js'
import { admit } from '../../handlers/sockets/server-settings.js'
import { type HttpLimits, type HttpOptions, httpLimits } from '../limits/limits.js'
import { offerUpgrades, type Upgrade } from '../upgrades.js'
import { type App, appOf, refuseListening } from './apps.js'
import { attach } from './attach.js'
import { standInForClose } from './closing.js'

/** The version of `HttpService`. */
const version = 1

/** An app that is prepared for serving. Shared between copies of preforkd. */
export interface HttpService {
  /** Missing in the first release, which otherwise has the same shape. */
  readonly version?: number
  readonly handler: Handler
  /** The app's server, which does not listen. */
  readonly server: Server
  /** Await this before the first connection. May be called more than once. */
  readonly ready: () => Promise<void>
  /** Shuts down the app after its last connection. */
  readonly end: () => Promise<void>
}

/**
 * Returns a connection handler that serves an app: a `(req, res)` function, an `http.Server` that
 * does not listen, or an Express, Fastify, Koa or Hono app. Use it in a plain TCP module that first
 * detects the client's protocol. With `protocol: 'http'`, export the app directly instead.
 *
 * Throws KidError if `app` is none of these or already listens, and UsageError for an invalid
 * option.
 */
export function http(app: unknown, options?: HttpOptions): Handler {
  const load = createRequire(join(process.cwd(), 'preforkd-looks-from-here.js'))
  const where = 'the app given to http()'
  const found = appOf(app, where, load)
  if (found.isTheirs) refuseListening(found, where)
  const service = serveApp(found, where, httpLimits(options))
  return Object.assign(service.handler, { [serviceOfHandler]: service })
}

/** Prepares a module's app for `protocol: 'http'`. Throws a KidError that names the module. */
export async function prepareHttp(
  module: { readonly default: unknown; readonly upgrade?: unknown },
  path: string,
  limits: HttpLimits,
): Promise<HttpService> {
  const { default: exported, upgrade } = module
  // CommonJS has no top-level await, so the export may be a promise.
  const found = await exported
  if (upgrade !== undefined && typeof upgrade !== 'function') {
    throw new KidError(
      `handler ${path} exports upgrade, but it is not a function: ${typeof upgrade}`,
    )
  }
  if (typeof found === 'function' && serviceOfHandler in found) {
    if (upgrade === undefined) return checked(found[serviceOfHandler] as HttpService, path)
    throw new KidError(
      `handler ${path} exports upgrade, which works only with a plain app, not with http()`,
    )
  }
  const where = `the default export of handler ${path}`
  const app = appOf(found, where, createRequire(path))
  // If the app called `listen()`, give its server time to start listening.
  await new Promise(setImmediate)
  refuseListening(app, where)
  if (upgrade === undefined) return serveApp(app, where, limits)
  if (app.server.listenerCount('upgrade') > 0) {
    throw new KidError(`handler ${path} exports upgrade, but its app also has an upgrade listener`)
  }
  return serveApp(app, where, limits, upgrade as Upgrade)
}

/** Throws KidError if the service comes from an incompatible release of preforkd/http. */
function checked(service: HttpService, path: string): HttpService {
  const isLater = (service.version ?? 1) > version
  // Pre-release versions had no `server`.
  if (!isLater && service.server !== undefined) return service
  throw new KidError(
    `handler ${path} imports preforkd/http from ${isLater ? 'a later' : 'an earlier'} release, which this server cannot use: install the same version as the server`,
  )
}

function serveApp(app: App, where: string, limits: HttpLimits, upgrade?: Upgrade): HttpService {
  const { server, isTheirs } = app
  let connections: ReturnType<typeof attach> | undefined
  let gettingReady: Promise<void> | undefined
  const getReady = async () => {
    try {
      await app.ready?.()
    } catch (cause) {
      throw new KidError(`${where} failed to become ready: ${cause}`, { cause })
    }
    if (upgrade !== undefined) offerUpgrades(server, upgrade)
    connections = attach(server, limits, isTheirs)
    standInForClose(server, connections)
  }
  const readyOnce = () => {
    gettingReady ??= getReady()
    return gettingReady
  }
  const handler: Handler = (socket, kid) => {
    if (connections === undefined) return readyOnce().then(() => handler(socket, kid))
    if (admit(server, connections.count, socket)) connections.begin(socket, kid)
    return undefined
  }
  const end = async () => {
    await app.close?.()
    if (isTheirs && connections !== undefined) {
      await new Promise((resolve) => server.close(resolve))
    }
  }
  return { version, handler, server, ready: readyOnce, end }
}
