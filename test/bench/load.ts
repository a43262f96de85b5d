/**
 * Clients that send each request on a new connection. They share CPUs with the servers, so they
 * parse as little as possible.
 */

import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Arrival, Outcome } from './arrivals.js'

/** By default, clients hang up after this long. */
const clientTimeoutMs = 2_000
/** A closed loop retries for this long, because a server may shed load right after its start. */
const retryTimeoutMs = 10_000

const buffer = Buffer.allocUnsafe(64 * 1024)

const isServed = (response: string) => response.startsWith('HTTP/1.1 200 ')

/** Resolves to the start of the response, or to the reason why there is no complete one. */
function sendRequest(port: number, request: string, timeoutMs = clientTimeoutMs): Promise<string> {
  return new Promise((resolve) => {
    let response = ''
    const callback = (length: number) => {
      response += buffer.toString('latin1', 0, Math.min(length, 512))
      return true
    }
    const socket = connect({ host: '127.0.0.1', port, onread: { buffer, callback } })
    const finish = (result: string) => {
      clearTimeout(timer)
      socket.destroy()
      resolve(result)
    }
    const timer = setTimeout(finish, timeoutMs, 'timeout')
    socket.on('error', ({ code = 'error' }: NodeJS.ErrnoException) => finish(code))
    socket.on('end', () => finish(response || 'closed'))
    socket.write(`${request} HTTP/1.1\r\nHost: bench\r\nConnection: close\r\n\r\n`)
  })
}

interface LoadOptions {
  /** Clients hang up after this long. */
  readonly timeoutMs?: number
  /** Drops the remaining arrivals. Requests that were sent still get their outcome. */
  readonly signal?: AbortSignal
}

/** Sends each request when it is due, regardless of earlier responses: an open loop. */
export async function offerLoad(
  port: number,
  arrivals: readonly Arrival[],
  { timeoutMs, signal }: LoadOptions = {},
): Promise<Outcome[]> {
  const startedAt = performance.now()
  const elapsedMs = () => performance.now() - startedAt
  const send = async ({ dueAt, request }: Arrival): Promise<Outcome> => {
    const sentAt = elapsedMs()
    const response = await sendRequest(port, request, timeoutMs)
    const servedAt = isServed(response) ? elapsedMs() : undefined
    return { dueAt, request, sentAt, servedAt, response }
  }
  const outcomes: Promise<Outcome>[] = []
  for (const arrival of arrivals) {
    const waitMs = arrival.dueAt - elapsedMs()
    if (waitMs >= 1) await sleep(waitMs)
    if (signal?.aborted) break
    outcomes.push(send(arrival))
  }
  return Promise.all(outcomes)
}

/**
 * Sends `count` requests in a closed loop: each client sends the next when it has a response.
 * Resolves to the requests per second.
 * @throws Error if a request keeps failing
 */
export async function sendRequests(port: number, count: number, clients: number): Promise<number> {
  const startedAt = performance.now()
  let sentCount = 0
  const runClient = async () => {
    while (sentCount++ < count) await retryUntilServed(port)
  }
  await Promise.all(Array.from({ length: clients }, runClient))
  return (1_000 * count) / (performance.now() - startedAt)
}

async function retryUntilServed(port: number): Promise<void> {
  const deadline = performance.now() + retryTimeoutMs
  for (;;) {
    const response = await sendRequest(port, 'GET /')
    if (isServed(response)) return
    if (performance.now() > deadline) throw new Error(`a request keeps failing: ${response}`)
    await sleep(100)
  }
}
