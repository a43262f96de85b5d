/**
 * Replays a simulated load against a real server on loopback. It is a single loop over system
 * calls, so that requests are sent on time.
 */

import { close, connect, poll, read, writeText } from '../../../../src/system/descriptors.js'
import { negatedErrno } from '../../../../src/system/errno.js'
import { epollAdd, epollWait, openEpoll } from '../../../../src/tools/herd/lab/syscalls.js'
import type { SimulatedLoad } from '../../../../src/tools/simulate/sizing/load.js'

const EAGAIN = negatedErrno('EAGAIN')
/** How long to wait for the last responses after the load ends. */
const drainTimeoutMs = 10_000
const maxOpenConnections = 512

/** A request's wait time and total latency in milliseconds, both from when it was sent. */
export interface RequestTiming {
  readonly waited: number
  readonly latency: number
}

/** Milliseconds on a clock that all processes share. */
function now(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

/**
 * Blocks this process until every request has a response. The first tenth is not measured, as in a
 * simulation.
 */
export function replayLoad(port: number, load: SimulatedLoad): RequestTiming[] {
  const epoll = openEpoll()
  const epolls = Int32Array.of(epoll)
  const buffer = Buffer.alloc(512)
  const openRequests = new Map<number, { sent: number; counts: boolean }>()
  const timings: RequestTiming[] = []
  const arrivals = load.arrivals()
  const startedAt = now()
  let sentCount = 0
  let next = arrivals.next()
  while (!next.done || openRequests.size > 0) {
    const dueInMs = next.done ? drainTimeoutMs : startedAt + next.value.offsetMs - now()
    if (!next.done && dueInMs <= 0 && openRequests.size < maxOpenConnections) {
      const sentAt = now()
      const fd = connect('127.0.0.1', port)
      if (fd < 0 || writeText(fd, JSON.stringify(next.value.handlerPhases)) < 0) {
        throw new Error('a request could not be sent')
      }
      openRequests.set(fd, { sent: sentAt, counts: sentCount++ >= load.count * 0.1 })
      epollAdd(epoll, fd, false)
      next = arrivals.next()
      continue
    }
    const fd = epollWait(epoll, 0)
    const request = openRequests.get(fd)
    if (request === undefined) {
      if (now() - startedAt > load.durationMs + drainTimeoutMs)
        throw new Error(`${openRequests.size} had no answer`)
      poll(epolls, Math.max(0, Math.min(dueInMs, 20)) * 1_000)
      continue
    }
    const bytes = read(fd, buffer)
    if (bytes === EAGAIN) continue
    openRequests.delete(fd)
    close(fd)
    const [began = 0, ended = 0] = buffer
      .toString('latin1', 0, Math.max(0, bytes))
      .split(' ')
      .map(Number)
    if (!(ended > 0)) throw new Error('a request was not served')
    const { sent, counts } = request
    if (counts) timings.push({ waited: began - sent, latency: ended - sent })
  }
  close(epoll)
  return timings
}
