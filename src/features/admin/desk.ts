/**
 * The admin HTTP server: validates requests and routes them. Loaded only if an admin address is
 * configured.
 */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { isIP } from 'node:net'
import { performance } from 'node:perf_hooks'
import type { ListenAddress } from '../../options/listen-address.js'
import type { Preforker } from '../../parent/server/preforker.js'
import type { Client } from './door.js'
import { type Answer, type Asked, Refusal, type Resources } from './resource.js'

const longestHead = 16_384
/** No route needs a body, but some clients send an empty form. */
const longestBody = 4_096

/**
 * An admin connection. Clients of the control socket may use every route; clients of a `status`
 * address may only read.
 */
interface Served {
  readonly client: Client
  readonly status: ListenAddress | undefined
}

/** The routes by HTTP method: GET reads, POST changes something. */
type ByMethod = Readonly<Record<'GET' | 'POST', Resources>>

export class Desk {
  readonly #http: Server
  readonly #server: Preforker
  readonly #resources: ByMethod
  readonly #clients = new WeakMap<object, Served>()
  #isEnding = false

  constructor(server: Preforker, resources: ByMethod) {
    this.#server = server
    this.#resources = resources
    this.#http = createServer({ maxHeaderSize: longestHead, keepAliveTimeout: 10_000 })
    this.#http.on('request', (request, response) => this.#onRequest(request, response))
  }

  /**
   * Serves a client until it disconnects. `status` is the address it connected to, or undefined for
   * the control socket.
   */
  serve(client: Client, status: ListenAddress | undefined): void {
    this.#clients.set(client.socket, { client, status })
    this.#http.emit('connection', client.socket)
  }

  /** Called when the server stops: each connection closes after its next response. */
  end(): void {
    this.#isEnding = true
  }

  #onRequest(request: IncomingMessage, response: ServerResponse): void {
    const served = this.#clients.get(request.socket) as Served
    const { client } = served
    client.isServed = true
    response.once('close', () => {
      client.isServed = false
      client.movedAt = performance.now()
    })
    this.#answer(request, response, served).catch((error: unknown) => {
      if (error instanceof Refusal) {
        this.#send(response, { status: error.status, body: { error: error.message } })
        return
      }
      this.#server.log.error({ err: error }, 'a request to the admin interface failed')
      if (response.headersSent) response.destroy()
      else
        this.#send(response, {
          status: 500,
          body: { error: 'internal error in preforkd: see its log' },
        })
    })
  }

  async #answer(
    request: IncomingMessage,
    response: ServerResponse,
    { client, status }: Served,
  ): Promise<void> {
    const { statusFull, statusHosts } = this.#server.options
    refuseBody(request, response)
    // Browsers cannot connect to a Unix socket, so it needs no Host check.
    if (status !== undefined && status.kind !== 'unix') {
      const own = status.kind === 'tcp' ? [status.host.toLowerCase()] : []
      refuseHost(request.headers.host, [...own, ...statusHosts])
    }
    refusePages(request)
    // The path is not normalized, so `/../stop` does not stop the server.
    const [path = '', ...rest] = (request.url ?? '').split('?')
    const { answering, number } = this.#find(request.method ?? '', path, status === undefined)
    const lastEventId = request.headers['last-event-id']
    const asked: Asked = {
      ...{ client, path, number },
      query: new URLSearchParams(rest.join('?')),
      full: status === undefined || statusFull === 'on',
      lastEventId: typeof lastEventId === 'string' ? lastEventId : undefined,
    }
    const answer = await answering(asked)
    if ('stream' in answer) await answer.stream(response)
    else this.#send(response, answer)
  }

  /** For a HEAD request, Node.js omits the body. */
  #send(response: ServerResponse, { status = 200, type, headers, body }: Answer): void {
    const text = typeof body === 'string' ? body : `${JSON.stringify(body)}\n`
    response.writeHead(status, {
      'Content-Type': type ?? 'application/json',
      'Content-Length': Buffer.byteLength(text),
      'Cache-Control': 'no-store',
      'X-Content-Type-Options': 'nosniff',
      ...(this.#isEnding && { Connection: 'close' }),
      ...headers,
    })
    response.end(text)
  }

  #find(method: string, path: string, maySteer: boolean) {
    const digits = /\/(\d{1,15})(?=\/|$)/.exec(path)
    const general = digits === null ? path : path.replace(digits[0], '/N')
    const known = (['GET', 'POST'] as const).find((each) =>
      Object.hasOwn(this.#resources[each], general),
    )
    const answering = known && this.#resources[known][general]
    if (answering === undefined || (known === 'POST' && !maySteer)) {
      const where = answering === undefined ? '' : ' here: use the control socket'
      throw new Refusal(404, `there is no ${path.slice(0, 80)}${where}`)
    }
    if (known !== (method === 'HEAD' ? 'GET' : method)) {
      throw new Refusal(405, `${path} requires method ${known}`)
    }
    return { answering, number: Number(digits?.[1]) }
  }
}

/** No route takes a body. A small one is discarded and a large one is rejected. */
function refuseBody(request: IncomingMessage, response: ServerResponse): void {
  const { 'content-length': length = '0', 'transfer-encoding': coding } = request.headers
  if (coding === undefined && Number(length) <= longestBody) {
    request.resume()
    return
  }
  // The unread rest of the body would be parsed as the next request.
  response.setHeader('Connection', 'close')
  response.once('finish', () => request.socket.destroySoon())
  throw new Refusal(413, `the request body must not exceed ${longestBody} bytes`)
}

/**
 * CSRF protection. If someone forwards the control socket to a port, any page in their browser
 * could administer the server. Browsers send an Origin header with such requests, and other clients
 * do not.
 */
function refusePages({ method, headers }: IncomingMessage): void {
  if (method === 'GET' || method === 'HEAD' || headers.origin === undefined) return
  throw new Refusal(403, 'requests from a browser may not control the server')
}

/**
 * DNS rebinding protection. An attacker's page can make a browser connect to us through a name that
 * resolves to our address, but the Host header then has the attacker's name. Only non-browser
 * clients omit Host.
 */
function refuseHost(host: string | undefined, names: readonly string[]): void {
  if (host === undefined) return
  const name = host.toLowerCase().replace(/:\d*$/, '')
  const isAddress = isIP(name) !== 0 || isIP(name.replace(/^\[(.*)\]$/, '$1')) === 6
  if (isAddress || name === 'localhost' || names.includes(name)) return
  throw new Refusal(
    421,
    `host name ${JSON.stringify(name.slice(0, 80))} is not allowed: add it to statusHosts`,
  )
}
