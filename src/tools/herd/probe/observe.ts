/** Puts the load of `herd test` on a server, and records what its processes do. */

import { cpus } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import { UsageError } from '../../../common/errors.js'
import { readSocketInodes } from '../../../system/processes/process-info.js'
import {
  readSystemBusySeconds,
  readTotalCost,
} from '../../../system/processes/scheduling-counters.js'
import { readTimeScale } from '../../../system/time-scale.js'
import { type Backend, findNeighbors, mayBeBackend, selectBackends } from './backends.js'
import { ProbeClient, type ProbeConnection } from './client.js'
import { measureExchange, waitUntilAsleep } from './counters.js'
import type { Listener, ServerConnection } from './listener.js'
import { findServerProcesses, type ServerProcess } from './processes.js'
import { type Program, readProgram } from './program.js'
import type { Target } from './target.js'
import { listRivalThreads, readWaiters, type Waiters } from './waiters.js'
import { minProbes, type Probe } from './wakeups.js'

/** A process of the server, as it was after the warm-up. */
export interface ObservedProcess extends ServerProcess {
  readonly program: Program
  readonly waiters: Waiters
}

/** Everything that a test has recorded. */
export interface Observations {
  readonly processes: readonly ObservedProcess[]
  /** The larger of the numbers of processes that started and that exited during the probes. */
  readonly changedProcesses: number
  readonly probes: readonly Probe[]
  /** The same probes, for the threads of processes that have several waiters. */
  readonly threadProbes: readonly Probe[]
  readonly backends: readonly Backend[]
  /**
   * The outcome of each probe's connection, including those that could not be measured. Those of
   * the warm-up, if its failures ended the test.
   */
  readonly outcomes: readonly Outcome[]
  readonly burstSize: number
  /** For each burst, the pid that held each connection, as far as one did. */
  readonly bursts: readonly (readonly number[])[]
  /** Lower bounds for the connections of other clients: opened during the probes, and before. */
  readonly otherConnections: { readonly opened: number; readonly kept: number }
  /** The fraction of all CPUs that other programs used. */
  readonly otherCpuShare: number
}

/** How a connection ended. */
export interface Outcome {
  readonly isFailed: boolean
  readonly latencyUs: number | undefined
  readonly httpStatus: number | undefined
}

/** Each phase ends after `count` steps, or this long after the start of this process. */
const phases = {
  warmUp: { count: 32, endMs: 2_500 },
  probes: { count: 200, endMs: 8_000 },
  /** Enough for the figures of a server that cannot have a herd. */
  briefProbes: { count: minProbes, endMs: 8_000 },
  backends: { count: 16, endMs: 9_800 },
  bursts: { count: 5, endMs: 11_000 },
} as const
/** No reply is awaited beyond this. The rest of the 15 s is for the report. */
const maxTestMs = 12_000
const replyTimeoutMs = 3_000 * readTimeScale()
/** Without --send, a server that sends nothing for this long is waiting for a request. */
const greetingTimeoutMs = 1_000
/** A server that fails this often gets no more load. */
const maxFailures = 5
const waiterSnapshots = 3
const burstConnectionsPerProcess = 4
/** Below the smallest common backlog, uWSGI's 100. */
const maxBurstSize = 64
/** Time for a burst to be accepted and passed on. */
const burstAcceptMs = 50
const maxBurstPolls = 10

/** Runs the test. */
export class ServerObserver {
  readonly #target: Target
  readonly #listener: Listener
  readonly #client: ProbeClient
  readonly #processes: readonly ServerProcess[]
  readonly #pids: readonly number[]
  #expectsReply = true
  #keepsConnections = false
  #failures = 0

  constructor(target: Target, listener: Listener, processes: readonly ServerProcess[]) {
    this.#processes = processes
    this.#pids = processes.map(({ pid }) => pid)
    this.#target = target
    this.#listener = listener
    this.#client = new ProbeClient(listener.endpoint)
  }

  /** @throws UsageError if the first connection fails or gets no reply */
  async run(): Promise<Observations> {
    const connectionsBefore = this.#listOtherConnections()
    await this.#detectProtocol()
    const warmUp = await this.#repeat('warmUp', () => this.#exchange())
    const hasFailedWarmUp = this.#failures >= maxFailures
    const processes = await this.#inspectProcesses()
    const threads = processes.flatMap(({ waiters }) => listRivalThreads(waiters))
    const hasRivals = processes.length > 1 || threads.length > 0
    const readOtherCpuShare = startOtherCpuMeter(processes)
    const steps = await this.#repeat(hasRivals ? 'probes' : 'briefProbes', () =>
      measureExchange(this.#pids, threads, () => this.#exchange()),
    )
    const measured = steps.filter(
      ({ outcome, awakePids }) => !outcome.isFailed && awakePids.length === 0,
    )
    const otherCpuShare = readOtherCpuShare()
    const otherConnections = countConnections(connectionsBefore, this.#listOtherConnections())
    const processesAfter = findServerProcesses(this.#listener.inodes)
    const candidates = processes.filter(({ role }) => role !== 'parent')
    const burstSize = Math.min(maxBurstSize, burstConnectionsPerProcess * candidates.length)
    return {
      processes,
      changedProcesses: Math.max(
        countMissing(processes, processesAfter),
        countMissing(processesAfter, processes),
      ),
      probes: measured.map((step) => step.processes),
      threadProbes: measured.map((step) => step.threads),
      backends: await this.#findBackends(),
      outcomes: hasFailedWarmUp ? warmUp : steps.map(({ outcome }) => outcome),
      burstSize,
      bursts: hasRivals ? await this.#repeat('bursts', () => this.#traceBurst(burstSize)) : [],
      otherConnections,
      otherCpuShare,
    }
  }

  async #repeat<T>(phase: keyof typeof phases, step: () => Promise<T>): Promise<T[]> {
    const { count, endMs } = phases[phase]
    const results: T[] = []
    while (results.length < count && timeLeftMs(endMs) > 0 && this.#failures < maxFailures)
      results.push(await step())
    return results
  }

  /** Finds out whether the server replies, and whether it then keeps the connection open. */
  async #detectProtocol(): Promise<void> {
    const { keepAliveRequest, label, isHttp } = this.#target
    const hasRequest = keepAliveRequest.length > 0
    const connection = this.#client.open(keepAliveRequest)
    await connection.waitForReply(hasRequest ? replyTimeoutMs : greetingTimeoutMs)
    this.#expectsReply = connection.latencyUs !== undefined
    await connection.waitForClose()
    this.#keepsConnections = !connection.isClosed
    await connection.close()
    if (!connection.isConnected)
      throw new UsageError(`cannot connect to ${label}: ${connection.errorCode ?? 'ETIMEDOUT'}`)
    if (this.#expectsReply || !hasRequest) return
    const problem = this.#keepsConnections
      ? `did not reply within ${replyTimeoutMs / 1000} s`
      : 'closed the connection without a reply'
    const advice = isHttp
      ? 'try another URL, or only the port'
      : 'check --send and its line ending, or omit it'
    throw new UsageError(`${label} ${problem}: ${advice}`)
  }

  async #exchange(): Promise<Outcome> {
    const connection = this.#client.open(this.#target.request)
    await this.#waitForReply(connection)
    if (this.#target.isHttp) await connection.waitForClose()
    await connection.close()
    const { latencyUs, httpStatus, isConnected } = connection
    const isFailed = this.#expectsReply ? latencyUs === undefined : !isConnected
    if (isFailed) this.#failures++
    return { isFailed, latencyUs, httpStatus }
  }

  #waitForReply(connection: ProbeConnection): Promise<void> {
    const remainingMs = Math.max(1, timeLeftMs(maxTestMs))
    return connection.waitForReply(this.#expectsReply ? Math.min(replyTimeoutMs, remainingMs) : 1)
  }

  /** A thread that happens to be running is missed, so the snapshot with the most waiters counts. */
  async #inspectProcesses(): Promise<ObservedProcess[]> {
    const countWaiters = (snapshot: readonly ObservedProcess[]) =>
      snapshot.reduce((sum, { waiters }) => sum + waiters.count, 0)
    let best: ObservedProcess[] = []
    for (let i = 0; i < waiterSnapshots; i++) {
      await pause(1)
      await waitUntilAsleep(this.#pids)
      const snapshot = this.#processes.map((each) => ({
        ...each,
        program: readProgram(each.pid),
        waiters: readWaiters(each.pid, this.#listener.inodes),
      }))
      if (countWaiters(snapshot) >= countWaiters(best)) best = snapshot
    }
    return best
  }

  /** Sends nothing to the other servers. The first connection rules out most of them. */
  async #findBackends(): Promise<Backend[]> {
    let neighbors = findNeighbors(this.#pids, this.#listener.inodes)
    const probes: Probe[] = []
    await this.#repeat('backends', async () => {
      if (neighbors.length === 0) return
      const pids = [...new Set(neighbors.flatMap((neighbor) => neighbor.pids))]
      const { processes, awakePids } = await measureExchange(pids, [], () => this.#exchange())
      probes.push(processes)
      neighbors = neighbors.filter(
        (each) => mayBeBackend(each, probes) && !each.pids.some((pid) => awakePids.includes(pid)),
      )
    })
    return selectBackends(neighbors, probes)
  }

  /**
   * Opens connections at once, and returns the pid that holds each. A server that closes after its
   * reply would leave no trace, so it gets the end of each request only after /proc has been read.
   */
  async #traceBurst(size: number): Promise<number[]> {
    const { keepAliveRequest: request, isHttp } = this.#target
    // With TCP_DEFER_ACCEPT, a web server accepts only once the first bytes have arrived.
    const harmlessBytes = isHttp ? request.length - '\r\n'.length : 0
    const sentBytes = this.#keepsConnections ? request.length : harmlessBytes
    const oldInodes = new Set(this.#listener.listConnections().map(({ inode }) => inode))
    const connections = Array.from({ length: size }, () =>
      this.#client.open(request.subarray(0, sentBytes)),
    )
    let pids: number[] = []
    // Poll for as long as workers take more connections. Blocking workers take one each.
    for (let polls = 0; polls < maxBurstPolls && timeLeftMs(maxTestMs) > 0; polls++) {
      const lastCount = pids.length
      await pause(burstAcceptMs)
      await waitUntilAsleep(this.#pids)
      pids = this.#findConnectionHolders(oldInodes)
      if (pids.length <= lastCount && !connections.some(({ isConnecting }) => isConnecting)) break
    }
    await Promise.all(
      connections.map(async (connection) => {
        connection.send(request.subarray(sentBytes))
        await this.#waitForReply(connection)
        await connection.close()
      }),
    )
    await waitUntilAsleep(this.#pids)
    return pids
  }

  #findConnectionHolders(oldInodes: ReadonlySet<number>): number[] {
    const holderByInode = new Map<number, number>()
    for (const { pid, role } of this.#processes) {
      for (const inode of readSocketInodes(pid, Number.POSITIVE_INFINITY) ?? []) {
        // A parent may keep a copy of a connection that it has passed on.
        if (role !== 'parent' || !holderByInode.has(inode)) holderByInode.set(inode, pid)
      }
    }
    const ownInodes = this.#listener
      .listConnections()
      .filter(
        ({ inode, clientPort }) =>
          !oldInodes.has(inode) &&
          (clientPort === undefined || this.#client.usedPorts.has(clientPort)),
      )
      .map(({ inode }) => inode)
    // /proc may list a socket twice if the table changes while it is read.
    return [...new Set(ownInodes)].flatMap((inode) => holderByInode.get(inode) ?? [])
  }

  #listOtherConnections(): ServerConnection[] {
    return this.#listener
      .listConnections()
      .filter(({ clientPort }) => !this.#client.usedPorts.has(clientPort))
  }
}

function timeLeftMs(endMs: number): number {
  return endMs * readTimeScale() - performance.now()
}

function countMissing(processes: readonly ServerProcess[], from: readonly ServerProcess[]): number {
  return processes.filter(({ pid }) => !from.some((other) => other.pid === pid)).length
}

function countConnections(
  before: readonly ServerConnection[],
  after: readonly ServerConnection[],
): Observations['otherConnections'] {
  const identify = ({ clientPort, inode }: ServerConnection) => clientPort ?? inode
  const oldIds = new Set(before.map(identify))
  return {
    opened: new Set(after.map(identify).filter((id) => !oldIds.has(id))).size,
    kept: after.filter((each) => each.inode !== 0 && oldIds.has(identify(each))).length,
  }
}

/** Returns a function that gives the share of all CPUs that other programs have used since. */
function startOtherCpuMeter(processes: readonly ServerProcess[]): () => number {
  const pids = [process.pid, ...processes.map(({ pid }) => pid)]
  const readSeconds = () => readSystemBusySeconds() - (readTotalCost(pids, 'all').cpuNs ?? 0) / 1e9
  const [startSeconds, startedAt] = [readSeconds(), performance.now()]
  return () => {
    const capacitySeconds = ((performance.now() - startedAt) / 1000) * cpus().length
    return Math.min(1, (readSeconds() - startSeconds) / capacitySeconds)
  }
}
