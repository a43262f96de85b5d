/**
 * A Chrome DevTools Protocol client for a kid's inspector. `preforkd ctl` uses it for profiles, and
 * the parent to close the inspector afterwards.
 */

import type { Socket } from 'node:net'
import type { WebSocket } from 'ws'
import { loadBuiltinModule } from '../../common/builtins.js'
import { SystemError } from '../../common/errors.js'

/** The inspector's response to a call. */
interface CallResponse {
  readonly id?: number
  readonly result?: unknown
  readonly error?: { readonly message?: string }
}

/** Receives an event's raw message, because most events are not worth parsing. */
type RawEventListener = (message: Buffer) => void

interface PendingCall {
  resolve(result: unknown): void
  reject(error: Error): void
}

export class InspectorClient {
  readonly #socket: WebSocket
  readonly #pendingCalls = new Map<number, PendingCall>()
  readonly #listeners = new Map<string, RawEventListener>()
  readonly address: string
  /** Resolves when either side has ended the session. Never rejects. */
  readonly closed: Promise<void>
  #resolveClosed: (() => void) | undefined
  #tcpSocket: Socket | undefined
  #lastId = 0

  private constructor(socket: WebSocket) {
    this.#socket = socket
    this.address = socket.url
    socket.on('message', (data) => this.#onMessage(data as Buffer))
    socket.once('upgrade', (response) => {
      this.#tcpSocket = response.socket
    })
    socket.once('close', () => this.#endSession())
    this.closed = new Promise((resolve) => {
      this.#resolveClosed = resolve
    })
  }

  /**
   * Connects. A message larger than `maxMessageBytes` closes the connection.
   * @throws SystemError
   */
  static async open(address: string, maxMessageBytes: number, signal: AbortSignal) {
    // Loaded lazily, because most servers never need it.
    const { WebSocket } = await import('ws')
    // A dedicated agent bypasses any global proxy.
    const socket = new WebSocket(address, {
      agent: new (loadBuiltinModule('http').Agent)(),
      perMessageDeflate: false,
      maxPayload: maxMessageBytes,
    })
    const client = new InspectorClient(socket)
    const stop = () => client.close()
    if (signal.aborted) stop()
    signal.addEventListener('abort', stop)
    return new Promise<InspectorClient>((resolve, reject) => {
      // Once the socket is open, an error only closes the connection.
      socket.on('error', (error: NodeJS.ErrnoException) =>
        reject(
          new SystemError('connecting to the inspector of a kid', error.code ?? error.message),
        ),
      )
      socket.once('open', () => resolve(client))
    })
  }

  /**
   * Calls a protocol method and resolves with its result. Rejects if the call fails or the
   * connection closes.
   */
  call(method: string, params: object = {}): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const id = ++this.#lastId
      this.#pendingCalls.set(id, { resolve, reject })
      this.#socket.send(
        JSON.stringify({ id, method, params }),
        (error) => error && reject(connectionClosedError()),
      )
    })
  }

  /** Calls `listener` for each event with this name. */
  on(event: string, listener: RawEventListener): void {
    this.#listeners.set(event, listener)
  }

  /**
   * Ends the session immediately, but the connection with a close frame. If Node.js 20 reads EOF
   * while it has messages to send, it dies of SIGSEGV in `TcpHolder::WriteRaw`.
   */
  close(): void {
    this.#socket.close()
    // ws waits up to 30 s for the reply, which must not keep this process alive. It has no unref().
    this.#tcpSocket?.unref()
    Reflect.get(this.#socket, '_closeTimer')?.unref()
    this.#endSession()
  }

  /** Closes the connection without a close frame. The inspector must have nothing left to send. */
  terminate(): void {
    this.#socket.terminate()
    this.#endSession()
  }

  #endSession(): void {
    this.#socket.removeAllListeners('message')
    for (const { reject } of this.#pendingCalls.values()) reject(connectionClosedError())
    this.#pendingCalls.clear()
    this.#resolveClosed?.()
  }

  #onMessage(data: Buffer): void {
    const event = /^\{"method":"([\w.]+)"/.exec(data.toString('latin1', 0, 80))?.[1]
    if (event !== undefined) {
      this.#listeners.get(event)?.(data)
      return
    }
    const response = parseMessage(data)
    const pendingCall = this.#pendingCalls.get(response?.id ?? 0)
    if (response?.id === undefined || pendingCall === undefined) return
    this.#pendingCalls.delete(response.id)
    if (response.error === undefined) pendingCall.resolve(response.result)
    else
      pendingCall.reject(
        new SystemError('querying the inspector', response.error.message ?? 'failed'),
      )
  }
}

/** Parses a message; undefined if it is not a JSON object. The peer is not trusted. */
export function parseMessage(data: Buffer): CallResponse | undefined {
  try {
    const value: unknown = JSON.parse(data.toString())
    return typeof value === 'object' && value !== null ? value : undefined
  } catch {
    return undefined
  }
}

function connectionClosedError(): SystemError {
  return new SystemError('querying the inspector', 'ECONNRESET')
}
