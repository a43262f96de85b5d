/** Detects the framework of an exported app and returns an HTTP server for it. */

import { createServer, type RequestListener, Server } from 'node:http'
import { KidError } from '../../../errors.js'
import { speaksHttp2 } from './kinds.js'

/** An app, normalized to a server and lifecycle hooks. */
export interface App {
  readonly server: Server
  /** Whether the app brought its own server. */
  readonly isTheirs: boolean
  /** Awaited before the first connection. */
  readonly ready?: () => unknown
  /** Shuts down the app itself, so that its plugins can release their resources. */
  readonly close?: () => unknown
}

const expected =
  'a (req, res) function, a node:http or node:http2 server, or an Express, Fastify, Koa or Hono app'

/** The optional package that serves fetch-style apps (Request in, Response out). */
const fetchPackage = '@hono/node-server'

/**
 * Normalizes the export of any supported framework. Throws a KidError that starts with `where` if
 * it is not an app. `load` resolves a package relative to the app.
 */
export function appOf(found: unknown, where: string, load: (name: string) => unknown): App {
  if (isServer(found)) return { server: found, isTheirs: true }
  // Express and Connect apps are functions too.
  if (typeof found === 'function') return served(found as RequestListener)
  if (typeof found === 'object' && found !== null) {
    if ('server' in found && isServer(found.server) && has(found, 'ready')) {
      const app = { server: found.server, isTheirs: true, ready: () => found.ready() }
      return has(found, 'close') ? { ...app, close: () => found.close() } : app
    }
    // Polka keeps its request listener in `handler`.
    if (has(found, 'handler') && has(found, 'listen')) {
      return served((...args) => void found.handler(...args))
    }
    if (has(found, 'callback')) return served(found.callback() as RequestListener)
    if (has(found, 'fetch')) return served(listenerOf(found, where, load))
  }
  throw new KidError(`${where} is not an app: it is ${nameOf(found)}, but must be ${expected}`)
}

/** Throws KidError if the app has called `listen()` itself. */
export function refuseListening(app: App, where: string): void {
  // A listening Express app does not expose its server, but the server shows up as an active
  // resource.
  const listens = app.isTheirs
    ? app.server.listening
    : process.getActiveResourcesInfo().includes('TCPServerWrap')
  if (!listens) return
  throw new KidError(
    `${where} has called listen(): only export the app, and let preforkd listen (call unref() on any unrelated server)`,
  )
}

/** `node:http2` servers count too: their compatibility API emits the same request events. */
function isServer(found: unknown): found is Server {
  const isObject = typeof found === 'object' && found !== null
  return found instanceof Server || (isObject && speaksHttp2(found))
}

function served(listener: RequestListener): App {
  return { server: createServer(listener), isTheirs: false }
}

function listenerOf(
  app: { fetch(...args: unknown[]): unknown },
  where: string,
  load: (name: string) => unknown,
): RequestListener {
  let adapter: unknown
  try {
    adapter = load(fetchPackage)
  } catch (cause) {
    throw new KidError(
      `${where} has a fetch() method, like a Hono app, which requires the package ${fetchPackage}: npm install ${fetchPackage}`,
      { cause },
    )
  }
  const { getRequestListener } = adapter as {
    getRequestListener(fetch: (...args: unknown[]) => unknown): RequestListener
  }
  return getRequestListener((...args) => app.fetch(...args))
}

function has<Name extends string>(
  found: object,
  name: Name,
): found is Record<Name, (...args: unknown[]) => unknown> {
  return typeof (found as Record<string, unknown>)[name] === 'function'
}

/** Describes an invalid export for the error message. */
function nameOf(found: unknown): string {
  if (found === null || found === undefined) return String(found)
  if (typeof found !== 'object') return `a ${typeof found}`
  if (has(found, 'then')) return 'a promise, which must be awaited first'
  if (Array.isArray(found)) return 'an array'
  const maker = found.constructor?.name
  if (maker !== undefined && maker !== 'Object') return `an instance of ${maker}`
  const keys = Object.keys(found)
  return keys.length === 0 ? 'an object without keys' : `an object with ${keys.join(', ')}`
}
