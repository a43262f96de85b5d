/**
 * The load client. It is a single loop over raw system calls, so that it takes little CPU away from
 * the server being measured.
 */

import { performance } from 'node:perf_hooks'
import { close, connect, poll, read, resetOnClose, writeText } from '../../../system/descriptors.js'
import { negated } from '../../../system/errno.js'
import { setParentDeathSignal } from '../../../system/processes/process.js'
import { type Arrivals, arrivalsOf } from '../statistics/arrivals.js'
import { Bursts } from '../statistics/bursts.js'
import { Latencies } from '../statistics/histogram.js'
import { randomFrom } from '../statistics/random.js'
import { addToEpoll, openEpoll, setTimerSlack, waitOnEpoll } from './calls.js'
import { connectionLimit, type LabLoad, type LabLoadResult, MOST_OPEN } from './lab-load.js'

const EAGAIN = negated('EAGAIN')
const loopback = '127.0.0.1'
/** The longest wait before timeouts are checked again. */
const beat = 20_000
/** How long to wait before retrying the request on a connection that is not established yet. */
const patienceToSend = 500

interface Connection {
  readonly fd: number
  readonly intended: number
  readonly begun: number
  readonly works: boolean
  sent: boolean
  answered: boolean
}

/** Generates the load. Blocks the whole process until it is done. */
export function makeLoad(load: LabLoad): LabLoadResult {
  const epoll = openEpoll()
  const epolls = Int32Array.of(epoll)
  const random = randomFrom(load.seed)
  const open = new Map<number, Connection>()
  const unsent = new Set<Connection>()
  const latencies = new Latencies()
  const cpu = process.cpuUsage()
  const begun = microseconds()
  const arrivals: Arrivals = arrivalsOf(load.arrivals, begun, load.milliseconds * 1000, random)
  const bursts = new Bursts(load.arrivals.kind === 'burst' ? load.arrivals.size : 0)
  const buffer = Buffer.alloc(512)
  let answered = 0
  let failed = 0
  let looked = begun

  const begin = (now: number) => {
    const intended = arrivals.take(now)
    const works = load.workPart > 0 && random() < load.workPart
    const fd = connect(loopback, load.port)
    if (fd < 0) {
      failed++
      arrivals.ended(now, false)
      return
    }
    resetOnClose(fd)
    const connection = { fd, intended, begun: now, works, sent: false, answered: false }
    open.set(fd, connection)
    send(connection)
  }

  const send = (connection: Connection) => {
    const request = connection.works ? load.requests.works : load.requests.light
    const sent = writeText(connection.fd, request)
    if (sent === request.length) {
      connection.sent = true
      unsent.delete(connection)
      if (addToEpoll(epoll, connection.fd, false) < 0) end(connection, false)
    } else if (sent === EAGAIN) {
      // Not established yet. On loopback this means that the backlog is full, and the kernel will
      // retry the handshake.
      unsent.add(connection)
    } else end(connection, false)
  }

  const end = (connection: Connection, ok: boolean) => {
    open.delete(connection.fd)
    unsent.delete(connection)
    // Closing the file descriptor also removes it from the epoll instance.
    close(connection.fd)
    if (ok) answered++
    else failed++
    arrivals.ended(microseconds(), ok)
  }

  const hear = (connection: Connection) => {
    const bytes = read(connection.fd, buffer)
    if (bytes > 0) {
      if (connection.answered) return
      connection.answered = true
      const now = microseconds()
      if (!connection.works || load.workPart === 1) latencies.add(now - connection.intended)
      bursts.answered(connection.intended, now)
    } else if (bytes === 0) end(connection, connection.answered)
    // Some servers close with an RST after the response, which is not a failure.
    else if (bytes !== EAGAIN) end(connection, connection.answered)
  }

  const lookAtClock = (now: number) => {
    looked = now
    for (const connection of [...unsent]) send(connection)
    for (const connection of [...open.values()]) {
      if (now - connection.begun > connectionLimit * 1000) end(connection, false)
    }
  }

  for (;;) {
    const now = microseconds()
    if (now - looked >= (unsent.size > 0 ? patienceToSend : beat)) lookAtClock(now)
    if (open.size < MOST_OPEN && arrivals.next() <= now) {
      begin(now)
      continue
    }
    const fd = waitOnEpoll(epoll, 0)
    if (fd >= 0) {
      const connection = open.get(fd)
      if (connection !== undefined) hear(connection)
      continue
    }
    if (open.size === 0 && arrivals.next() === Number.POSITIVE_INFINITY) break
    const due = open.size < MOST_OPEN ? arrivals.next() - now : beat
    poll(epolls, Math.max(0, Math.min(due, unsent.size > 0 ? patienceToSend : beat)))
  }
  close(epoll)
  const took = microseconds() - begun
  const { user, system } = process.cpuUsage(cpu)
  return {
    answered,
    failed,
    seconds: took / 1e6,
    latencyUs: latencies.percentiles,
    histogram: latencies.histogram,
    drain: bursts.drain,
    cpuUs: user + system,
    busy: (user + system) / took,
  }
}

function microseconds(): number {
  return performance.now() * 1000
}

if (process.send !== undefined) {
  // The lab forks this process without the launcher, so it sets its own parent-death signal in
  // order to exit with the lab.
  setParentDeathSignal('SIGKILL')
  setTimerSlack(1_000)
  process.on('message', (load: LabLoad) => process.send?.(makeLoad(load)))
}
