/**
 * A client for any echo, whatever its protocol: a response is complete with the last byte of the
 * body. It is slower than some servers, so it suits only measurements of their CPU time.
 */

import { once } from 'node:events'
import type { Socket } from 'node:net'

const lastByte = '~'
const timeoutMs = 10_000

export function createRequest(head: string, bytes: number): Buffer {
  return Buffer.from(head + lastByte.padStart(bytes, 'x'))
}

/** Resolves to the start of the response. Rejects if the connection ends before that is whole. */
export function exchange(socket: Socket, request: Buffer): Promise<string> {
  return new Promise((resolve, reject) => {
    let start: string | undefined
    const onClose = () => reject(socket.errored ?? new Error('a response was cut'))
    const onData = (chunk: Buffer) => {
      start ??= chunk.toString('latin1', 0, 256)
      if (chunk.at(-1) !== lastByte.charCodeAt(0)) return
      socket.off('data', onData).off('close', onClose)
      resolve(start)
    }
    socket.on('data', onData).on('close', onClose).write(request)
  })
}

/** Runs `use`, and then closes the connection normally. */
export async function withConnection<T>(socket: Socket, use: (socket: Socket) => Promise<T>) {
  // `exchange` reports the error when the socket closes.
  socket.on('error', () => {})
  socket.setNoDelay().setTimeout(timeoutMs, () => socket.destroy(new Error('no response')))
  const result = await use(socket)
  if (!socket.closed) await once(socket.end().resume(), 'close')
  return result
}

export interface ExchangeLoad {
  connect(): Socket
  /** Each client sends these in turn. */
  readonly requests: readonly Buffer[]
  readonly keepsAlive: boolean
  readonly clients: number
}

/** Resolves to the number of exchanges, when all have ended. Rejects if one fails. */
export async function runExchanges(load: ExchangeLoad, seconds: number): Promise<number> {
  const { connect, requests, keepsAlive, clients } = load
  const deadline = performance.now() + 1_000 * seconds
  const runClient = async () => {
    let count = 0
    const useConnection = async (socket: Socket) => {
      let start: string
      do start = await exchange(socket, requests[count++ % requests.length] as Buffer)
      while (keepsAlive && !/^connection: close/im.test(start) && performance.now() < deadline)
    }
    do await withConnection(connect(), useConnection)
    while (performance.now() < deadline)
    return count
  }
  const counts = await Promise.all(Array.from({ length: clients }, runClient))
  return counts.reduce((sum, count) => sum + count)
}
