/**
 * The load client. It is a single loop over raw system calls, so that it takes little CPU away from
 * the server being measured.
 */

import { performance } from 'node:perf_hooks'
import { close, connect, poll, read, resetOnClose, writeText } from '../../../system/descriptors.js'
import { negatedErrno } from '../../../system/errno.js'
import { setParentDeathSignal } from '../../../system/processes/process.js'
import { createArrivals } from '../statistics/arrivals.js'
import { BurstRecorder } from '../statistics/bursts.js'
import { LatencyHistogram } from '../statistics/histogram.js'
import { seededRandom } from '../statistics/random.js'
import {
  connectionTimeoutMs,
  type LabLoad,
  type LabLoadResult,
  MAX_OPEN_CONNECTIONS,
} from './lab-load.js'
import { epollAdd, epollWait, openEpoll, setTimerSlack } from './syscalls.js'

const EAGAIN = negatedErrno('EAGAIN')
const ETIMEDOUT = negatedErrno('ETIMEDOUT')
const loopback = '127.0.0.1'
/** The longest wait before timeouts are checked again. */
const maxWaitUs = 20_000
/** How long to wait before retrying the request on a connection that is not established yet. */
const sendRetryUs = 500

interface Connection {
  readonly fd: number
  readonly scheduledAt: number
  readonly isHeavy: boolean
  isAnswered: boolean
}

/** Generates the load. Blocks the whole process until it is done. */
export function generateLoad(load: LabLoad): LabLoadResult {
  const epoll = openEpoll()
  const epolls = Int32Array.of(epoll)
  const random = seededRandom(load.seed)
  const openConnections = new Map<number, Connection>()
  const unsentConnections = new Set<Connection>()
  const latencies = new LatencyHistogram()
  const cpu = process.cpuUsage()
  const startedAt = nowUs()
  const arrivals = createArrivals(load.arrivals, startedAt, load.durationMs * 1000, random)
  const bursts = new BurstRecorder(load.arrivals.kind === 'burst' ? load.arrivals.size : 0)
  const buffer = Buffer.alloc(512)
  let answeredCount = 0
  let failedCount = 0
  let lastCheckAt = startedAt

  const openConnection = (now: number) => {
    const scheduledAt = arrivals.takeDueArrival(now)
    const isHeavy = load.heavyFraction > 0 && random() < load.heavyFraction
    // Without this limit, a rate beyond the server's capacity would prolong the load without bound.
    const fd = hasTimedOut(scheduledAt, now) ? ETIMEDOUT : connect(loopback, load.port)
    if (fd < 0) {
      failedCount++
      arrivals.onConnectionEnded(now, false)
      return
    }
    resetOnClose(fd)
    const connection = {
      fd,
      scheduledAt,
      isHeavy,
      isAnswered: false,
    }
    openConnections.set(fd, connection)
    sendRequest(connection)
  }

  const sendRequest = (connection: Connection) => {
    const request = connection.isHeavy ? load.requests.heavyRequest : load.requests.lightRequest
    const writeResult = writeText(connection.fd, request)
    if (writeResult === request.length) {
      unsentConnections.delete(connection)
      if (epollAdd(epoll, connection.fd, false) < 0) end(connection, false)
    } else if (writeResult === EAGAIN) {
      // Not established yet. On loopback this means that the backlog is full, and the kernel will
      // retry the handshake.
      unsentConnections.add(connection)
    } else end(connection, false)
  }

  const end = (connection: Connection, ok: boolean) => {
    openConnections.delete(connection.fd)
    unsentConnections.delete(connection)
    // Closing the file descriptor also removes it from the epoll instance.
    close(connection.fd)
    if (ok) answeredCount++
    else failedCount++
    arrivals.onConnectionEnded(nowUs(), ok)
  }

  const onReadable = (connection: Connection) => {
    const bytes = read(connection.fd, buffer)
    if (bytes > 0) {
      if (connection.isAnswered) return
      connection.isAnswered = true
      const now = nowUs()
      if (!connection.isHeavy || load.heavyFraction === 1)
        latencies.add(now - connection.scheduledAt)
      bursts.recordReply(connection.scheduledAt, now)
    } else if (bytes !== EAGAIN) {
      // Some servers close with an RST after the response, which is not a failure.
      end(connection, connection.isAnswered)
    }
  }

  const checkTimeouts = (now: number) => {
    lastCheckAt = now
    for (const connection of [...unsentConnections]) sendRequest(connection)
    for (const connection of [...openConnections.values()]) {
      if (hasTimedOut(connection.scheduledAt, now)) end(connection, false)
    }
  }

  for (;;) {
    const now = nowUs()
    if (now - lastCheckAt >= (unsentConnections.size > 0 ? sendRetryUs : maxWaitUs))
      checkTimeouts(now)
    if (openConnections.size < MAX_OPEN_CONNECTIONS && arrivals.nextDueTime() <= now) {
      openConnection(now)
      continue
    }
    const fd = epollWait(epoll, 0)
    if (fd >= 0) {
      const connection = openConnections.get(fd)
      if (connection !== undefined) onReadable(connection)
      continue
    }
    if (openConnections.size === 0 && arrivals.nextDueTime() === Number.POSITIVE_INFINITY) break
    const untilDueUs =
      openConnections.size < MAX_OPEN_CONNECTIONS ? arrivals.nextDueTime() - now : maxWaitUs
    poll(
      epolls,
      Math.max(0, Math.min(untilDueUs, unsentConnections.size > 0 ? sendRetryUs : maxWaitUs)),
    )
  }
  close(epoll)
  const elapsedUs = nowUs() - startedAt
  const { user, system } = process.cpuUsage(cpu)
  return {
    answeredCount,
    failedCount,
    seconds: elapsedUs / 1e6,
    latencyUs: latencies.percentiles,
    histogram: latencies.histogram,
    drain: bursts.medianBurstStats,
    cpuUs: user + system,
    cpuFraction: (user + system) / elapsedUs,
  }
}

function hasTimedOut(scheduledAt: number, now: number): boolean {
  return now - scheduledAt > connectionTimeoutMs * 1000
}

function nowUs(): number {
  return performance.now() * 1000
}

if (process.send !== undefined) {
  // The lab forks this process without the launcher, so it sets its own parent-death signal in
  // order to exit with the lab.
  setParentDeathSignal('SIGKILL')
  setTimerSlack(1_000)
  process.on('message', (load: LabLoad) => process.send?.(generateLoad(load)))
}
