/** Detects the framework of an exported app and returns an HTTP server for it. */

import { createServer, type RequestListener, Server } from 'node:http'
import { KidError } from '../../../../common/errors.js'
import { appHint, exportHint } from '../../../../options/serve-target.js'
import { isHttp2Server } from './server-kinds.js'

/** An app, normalized to a server and lifecycle hooks. */
export interface App {
  readonly server: Server
  /** Whether the app brought its own server. */
  readonly hasOwnServer: boolean
  /** Awaited before the first connection. */
  readonly ready?: () => unknown
  /** Shuts down the app itself, so that its plugins can release their resources. */
  readonly close?: () => unknown
}

const expectedAppDescription =
  'a (req, res) function, a node:http or node:http2 server, or an Express, Fastify, Koa or Hono app'

/** The optional package that serves fetch-style apps (Request in, Response out). */
const fetchAdapterPackage = '@hono/node-server'

/**
 * Normalizes the export of any supported framework. Throws a KidError that starts with
 * `appDescription` if it is not an app. `load` resolves a package relative to the app.
 */
export function resolveApp(
  value: unknown,
  appDescription: string,
  load: (name: string) => unknown,
): App {
  if (isServer(value)) return { server: value, hasOwnServer: true }
  // Express and Connect apps are functions too.
  if (typeof value === 'function') return wrapRequestListener(value as RequestListener)
  if (typeof value === 'object' && value !== null) {
    if ('server' in value && isServer(value.server) && hasMethod(value, 'ready')) {
      const app = { server: value.server, hasOwnServer: true, ready: () => value.ready() }
      return hasMethod(value, 'close') ? { ...app, close: () => value.close() } : app
    }
    // Polka keeps its request listener in `handler`.
    if (hasMethod(value, 'handler') && hasMethod(value, 'listen')) {
      return wrapRequestListener((...args) => void value.handler(...args))
    }
    if (hasMethod(value, 'callback'))
      return wrapRequestListener(value.callback() as RequestListener)
    if (hasMethod(value, 'fetch'))
      return wrapRequestListener(createFetchListener(value, appDescription, load))
  }
  // A CommonJS module without a default export is imported as a plain object.
  const isPlainObject =
    typeof value === 'object' &&
    value !== null &&
    [Object.prototype, null].includes(Object.getPrototypeOf(value))
  const hint = isPlainObject ? `${exportHint}; ${appHint}` : appHint
  throw new KidError(
    `${appDescription} is not an app: it is ${describeValue(value)}, but must be ${expectedAppDescription}; ${hint}`,
  )
}

/** Throws KidError if the app has called `listen()` itself. */
export function assertNotListening(app: App, appDescription: string): void {
  // A listening Express app does not expose its server, but the server shows up as an active
  // resource.
  const isListening = app.hasOwnServer
    ? app.server.listening
    : process.getActiveResourcesInfo().includes('TCPServerWrap')
  if (!isListening) return
  throw new KidError(
    `${appDescription} has called listen(): only export the app, and let preforkd listen (call unref() on any unrelated server), or start it without --handler`,
  )
}

/** `node:http2` servers count too: their compatibility API emits the same request events. */
function isServer(value: unknown): value is Server {
  const isObject = typeof value === 'object' && value !== null
  return value instanceof Server || (isObject && isHttp2Server(value))
}

function wrapRequestListener(listener: RequestListener): App {
  return { server: createServer(listener), hasOwnServer: false }
}

function createFetchListener(
  app: { fetch(...args: unknown[]): unknown },
  appDescription: string,
  load: (name: string) => unknown,
): RequestListener {
  let adapter: unknown
  try {
    adapter = load(fetchAdapterPackage)
  } catch (cause) {
    throw new KidError(
      `${appDescription} has a fetch() method, like a Hono app, which requires the package ${fetchAdapterPackage}: npm install ${fetchAdapterPackage}`,
      { cause },
    )
  }
  const { getRequestListener } = adapter as {
    getRequestListener(fetch: (...args: unknown[]) => unknown): RequestListener
  }
  return getRequestListener((...args) => app.fetch(...args))
}

function hasMethod<Name extends string>(
  value: object,
  name: Name,
): value is Record<Name, (...args: unknown[]) => unknown> {
  return typeof (value as Record<string, unknown>)[name] === 'function'
}

/** Describes an invalid export for the error message. */
function describeValue(value: unknown): string {
  if (value === null || value === undefined) return String(value)
  if (typeof value !== 'object') return `a ${typeof value}`
  if (hasMethod(value, 'then')) return 'a promise, which must be awaited first'
  if (Array.isArray(value)) return 'an array'
  const className = value.constructor?.name
  if (className !== undefined && className !== 'Object') return `an instance of ${className}`
  const keys = Object.keys(value)
  return keys.length === 0 ? 'an object without keys' : `an object with ${keys.join(', ')}`
}
