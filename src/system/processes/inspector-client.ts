/**
 * A Chrome DevTools Protocol client for a kid's inspector. The parent uses it for stacks, and
 * `preforkd ctl` for profiles.
 */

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
  /** Resolves when the connection has closed for any reason. Never rejects. */
  readonly closed: Promise<void>
  #lastId = 0

  private constructor(socket: WebSocket) {
    this.#socket = socket
    this.address = socket.url
    socket.on('message', (data) => this.#onMessage(data as Buffer))
    this.closed = new Promise((resolve) => {
      socket.once('close', () => {
        for (const { reject } of this.#pendingCalls.values()) reject(connectionClosedError())
        this.#pendingCalls.clear()
        resolve()
      })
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
    const stop = () => socket.terminate()
    const client = new InspectorClient(socket)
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

  /** Closes the connection immediately. */
  close(): void {
    this.#socket.terminate()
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
