/**
 * The admin HTTP server: validates requests and routes them. Loaded only if an admin address is
 * configured.
 */

import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { isIP } from 'node:net'
import { performance } from 'node:perf_hooks'
import { text as readText } from 'node:stream/consumers'
import { loadBuiltinModule } from '../../common/builtins.js'
import type { EventLogger } from '../../common/log-events.js'
import type { ListenAddress } from '../../options/listen-address.js'
import type { Options } from '../../options/registry.js'
import { logError } from '../../parent/reporting/error-logging.js'
import type { AdminClient } from './acceptor.js'
import { type AdminRequest, type AdminResponse, HttpError, type Routes } from './route.js'

const maxHeaderBytes = 16_384
/** Most routes need no body, but some clients send an empty form. */
const maxIgnoredBodyBytes = 4_096
/**
 * The routes of the control socket that take a body, and Linux's usual limit for an environment.
 */
const routesWithBody = ['/environment', '/upgrade']
const maxEnvironmentBytes = 2_097_152

/** The process that answers: a server, or the supervisor of a list. */
interface AdminHost {
  readonly log: EventLogger
  readonly options: Pick<Options, 'statusFull' | 'statusHosts'>
}

/**
 * An admin connection. Clients of the control socket may use every route; clients of a `status`
 * address may only read.
 */
interface AdminConnection {
  readonly client: AdminClient
  readonly statusAddress: ListenAddress | undefined
}

/** The routes by HTTP method: GET reads, POST changes something. */
type RoutesByMethod = Readonly<Record<'GET' | 'POST', Routes>>

export class AdminHttpServer {
  /** Created for the first client: many servers never have one. */
  #httpServer: Server | undefined
  readonly #server: AdminHost
  readonly #routes: RoutesByMethod
  readonly #clients = new WeakMap<object, AdminConnection>()
  #isClosing = false

  constructor(server: AdminHost, routes: RoutesByMethod) {
    this.#server = server
    this.#routes = routes
  }

  /**
   * Serves a client until it disconnects. `statusAddress` is the address it connected to, or
   * undefined for the control socket.
   */
  serveClient(client: AdminClient, statusAddress: ListenAddress | undefined): void {
    this.#clients.set(client.socket, { client, statusAddress })
    this.#httpServer ??= loadBuiltinModule('http').createServer(
      { maxHeaderSize: maxHeaderBytes, keepAliveTimeout: 10_000 },
      (request, response) => this.#onRequest(request, response),
    )
    this.#httpServer.emit('connection', client.socket)
  }

  /** Called when the server stops: each connection closes after its next response. */
  end(): void {
    this.#isClosing = true
  }

  #onRequest(request: IncomingMessage, response: ServerResponse): void {
    const connection = this.#clients.get(request.socket) as AdminConnection
    const { client } = connection
    client.hasActiveRequest = true
    response.once('close', () => {
      client.hasActiveRequest = false
      client.isStreaming = false
      client.lastProgressAt = performance.now()
    })
    this.#handleRequest(request, response, connection).catch((error: unknown) => {
      if (error instanceof HttpError) {
        this.#sendResponse(response, { status: error.status, body: { error: error.message } })
        return
      }
      logError(
        this.#server.log,
        'admin.request_failed',
        'a request to the admin interface failed',
        error,
      )
      if (response.headersSent) response.destroy()
      else
        this.#sendResponse(response, {
          status: 500,
          body: { error: 'internal error in preforkd: see its log' },
        })
    })
  }

  async #handleRequest(
    request: IncomingMessage,
    response: ServerResponse,
    { client, statusAddress }: AdminConnection,
  ): Promise<void> {
    const { statusFull, statusHosts } = this.#server.options
    // The path is not normalized, so `/../stop` does not stop the server.
    const [path = '', ...rest] = (request.url ?? '').split('?')
    const hasBody = routesWithBody.includes(path) && statusAddress === undefined
    rejectLargeBody(request, response, hasBody ? maxEnvironmentBytes : maxIgnoredBodyBytes)
    if (!hasBody) request.resume()
    // A client that disconnects early has sent no valid body.
    const body = hasBody ? await readText(request).catch(() => '') : ''
    // Browsers cannot connect to a Unix socket, so it needs no Host check.
    if (statusAddress !== undefined && statusAddress.kind !== 'unix') {
      const ownHosts = statusAddress.kind === 'tcp' ? [statusAddress.host.toLowerCase()] : []
      rejectUnknownHost(request.headers.host, [...ownHosts, ...statusHosts])
    }
    rejectCrossOrigin(request)
    const { handler, number: kidNumber } = this.#findRoute(
      request.method ?? '',
      path,
      statusAddress === undefined,
    )
    const lastEventId = request.headers['last-event-id']
    const adminRequest: AdminRequest = {
      client,
      path,
      kidNumber,
      query: new URLSearchParams(rest.join('?')),
      isTrusted: statusAddress === undefined || statusFull === 'on',
      lastEventId: typeof lastEventId === 'string' ? lastEventId : undefined,
      body,
    }
    const result = await handler(adminRequest)
    client.isStreaming = 'stream' in result
    if (!('stream' in result)) return this.#sendResponse(response, result)
    // Otherwise nginx holds a stream back until its buffer is full.
    response.setHeader('X-Accel-Buffering', 'no')
    await result.stream(response)
  }

  /** For a HEAD request, Node.js omits the body. */
  #sendResponse(
    response: ServerResponse,
    { status = 200, contentType, headers, body }: AdminResponse,
  ): void {
    const text = typeof body === 'string' ? body : `${JSON.stringify(body)}\n`
    response.writeHead(status, {
      'Content-Type': contentType ?? 'application/json',
      'Content-Length': Buffer.byteLength(text),
      'Cache-Control': 'no-store',
      'X-Content-Type-Options': 'nosniff',
      ...(this.#isClosing && { Connection: 'close' }),
      ...headers,
    })
    response.end(text)
  }

  #findRoute(method: string, path: string, mayAdminister: boolean) {
    const digits = /\/(\d{1,15})(?=\/|$)/.exec(path)
    const pattern = digits === null ? path : path.replace(digits[0], '/N')
    const routeMethod = (['GET', 'POST'] as const).find((each) =>
      Object.hasOwn(this.#routes[each], pattern),
    )
    const handler = routeMethod && this.#routes[routeMethod][pattern]
    if (handler === undefined || (routeMethod === 'POST' && !mayAdminister)) {
      const hint = handler === undefined ? '' : ' here: use the control socket'
      throw new HttpError(404, `there is no ${path.slice(0, 80)}${hint}`)
    }
    if (routeMethod !== (method === 'HEAD' ? 'GET' : method)) {
      throw new HttpError(405, `${path} requires method ${routeMethod}`)
    }
    return { handler, number: Number(digits?.[1]) }
  }
}

/** A body of unknown length counts as too large. */
function rejectLargeBody(
  request: IncomingMessage,
  response: ServerResponse,
  maxBodyBytes: number,
): void {
  const { 'content-length': length = '0', 'transfer-encoding': coding } = request.headers
  if (coding === undefined && Number(length) <= maxBodyBytes) return
  // The unread rest of the body would be parsed as the next request.
  response.setHeader('Connection', 'close')
  response.once('finish', () => request.socket.destroySoon())
  throw new HttpError(413, `the request body must not exceed ${maxBodyBytes} bytes`)
}

/**
 * CSRF protection. If someone forwards the control socket to a port, any page in their browser
 * could administer the server. Browsers send an Origin header with such requests, and other clients
 * do not.
 */
function rejectCrossOrigin({ method, headers }: IncomingMessage): void {
  if (method === 'GET' || method === 'HEAD' || headers.origin === undefined) return
  throw new HttpError(403, 'requests from a browser may not control the server')
}

/**
 * DNS rebinding protection. An attacker's page can make a browser connect to us through a name that
 * resolves to our address, but the Host header then has the attacker's name. Only non-browser
 * clients omit Host.
 */
function rejectUnknownHost(host: string | undefined, names: readonly string[]): void {
  if (host === undefined) return
  const name = host.toLowerCase().replace(/:\d*$/, '')
  const isAddress = isIP(name) !== 0 || isIP(name.replace(/^\[(.*)\]$/, '$1')) === 6
  if (isAddress || name === 'localhost' || names.includes(name)) return
  throw new HttpError(
    421,
    `host name ${JSON.stringify(name.slice(0, 80))} is not allowed: add it to statusHosts`,
  )
}
