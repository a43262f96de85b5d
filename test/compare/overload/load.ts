/**
 * The clients of the overload benchmark. They share CPUs with the servers, so they parse as little
 * as possible.
 */

import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import type { RequestOutcome } from './stats.js'

/** Clients hang up after this long. */
export const clientTimeoutMs = 2_000

/** A port, or the path of a Unix socket. */
export type Address = number | string

const request = Buffer.from('GET /computes HTTP/1.1\r\nHost: bench\r\nConnection: close\r\n\r\n')
const buffer = Buffer.allocUnsafe(256 * 1024)

/**
 * Sends one request on a new connection. Resolves to the response head if the status is 200, or
 * else undefined.
 */
function get(address: Address): Promise<string | undefined> {
  return new Promise((resolve) => {
    let head: string | undefined
    const callback = (length: number) => {
      head ??= buffer.toString('latin1', 0, Math.min(length, 512))
      return true
    }
    const connectOptions =
      typeof address === 'number' ? { host: '127.0.0.1', port: address } : { path: address }
    const socket = connect({ ...connectOptions, onread: { buffer, callback } })
    const finish = (result?: string) => {
      clearTimeout(timer)
      socket.destroy()
      resolve(result)
    }
    const timer = setTimeout(finish, clientTimeoutMs)
    socket.on('error', () => finish())
    socket.on('end', () => finish(head?.startsWith('HTTP/1.1 200 ') ? head : undefined))
    socket.write(request)
  })
}

/**
 * Sends a request at each of these times (ms from now), regardless of earlier responses: an open
 * loop.
 */
export async function offerLoad(
  port: number,
  arrivals: readonly number[],
): Promise<RequestOutcome[]> {
  const start = performance.now()
  const elapsed = () => performance.now() - start
  const outcomes: Promise<RequestOutcome>[] = []
  for (const dueAt of arrivals) {
    if (dueAt - elapsed() >= 1) await sleep(dueAt - elapsed())
    const sentAt = elapsed()
    outcomes.push(
      get(port).then((head) => ({ dueAt, sentAt, servedAt: head ? elapsed() : undefined })),
    )
  }
  return Promise.all(outcomes)
}

/** Each client sends its next request when it has a response, until `onResponse` returns false. */
async function closedLoop(
  address: Address,
  clients: number,
  onResponse: (head: string | undefined) => boolean,
): Promise<void> {
  const client = async () => {
    for (let head = await get(address); onResponse(head); head = await get(address)) {
      if (head === undefined) await sleep(50)
    }
  }
  await Promise.all(Array.from({ length: clients }, client))
}

/**
 * Sends requests until each worker has served `requestsEach`.
 * @throws Error after one minute
 */
export async function warmUp(
  address: Address,
  workers: number,
  requestsEach: number,
): Promise<void> {
  const servedCounts = new Map<string, number>()
  const isWarm = () =>
    [...servedCounts.values()].filter((count) => count >= requestsEach).length >= workers
  const deadline = performance.now() + 60_000
  await closedLoop(address, 2 * workers, (head) => {
    const worker = /^x-worker: (\S+)/im.exec(head ?? '')?.[1]
    if (worker !== undefined) servedCounts.set(worker, (servedCounts.get(worker) ?? 0) + 1)
    return !isWarm() && performance.now() < deadline
  })
  if (!isWarm()) throw new Error(`not all ${workers} workers have served requests after a minute`)
}

/**
 * Measures responses per second with enough clients to keep every worker busy, ignoring the first 2
 * s.
 */
export async function saturationRate(port: number, seconds: number): Promise<number> {
  const windowStart = performance.now() + 2_000
  const windowEnd = windowStart + 1_000 * seconds
  let servedCount = 0
  await closedLoop(port, 12, (head) => {
    const now = performance.now()
    if (head !== undefined && now >= windowStart && now < windowEnd) servedCount++
    return now < windowEnd
  })
  return servedCount / seconds
}
