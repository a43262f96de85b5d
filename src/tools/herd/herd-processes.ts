/**
 * Starts and stops the processes of a strategy for a measurement: its kids, and its parent if it
 * has one.
 */

import { setTimeout as pause } from 'node:timers/promises'
import { KidError } from '../../common/errors.js'
import { distFilePath } from '../../common/package.js'
import { close, openPipe, setNonBlocking } from '../../system/descriptors.js'
import { readProcessStat } from '../../system/processes/stat.js'
import { LabProcess } from './lab/lab-process.js'
import { createCounters, type SharedCounters } from './lab/shared-counters.js'
import { type StrategyName, strategyByName } from './strategies.js'
import { listenOnLoopback, queueDepth, reservePort } from './system/loopback.js'

/** How long a herd may take to become ready, and to exit. */
const herdTimeoutMs = 30_000
const pollIntervalMs = 5

/** The usual value of net.core.somaxconn. Overflows are reported. */
const backlog = 4096

/** The kids of a strategy, ready for connections. */
export interface Herd {
  readonly port: number
  readonly sharedCounters: SharedCounters
  readonly kidPids: readonly number[]
  /** undefined if the kids have no parent. */
  readonly parentPid: number | undefined
  /** The number of connections in the backlog; undefined if the server opens its own listener. */
  backlogLength(): number | undefined
  /** @throws KidError if a process has exited */
  assertProcessesAlive(): void
  stop(): Promise<void>
}

/**
 * Starts a strategy and resolves when all its kids are ready.
 * @throws KidError or SystemError, after stopping all its processes
 */
export async function startHerd(
  strategy: StrategyName,
  kids: number,
  signal: AbortSignal,
): Promise<Herd> {
  const builder = new HerdBuilder(strategy, kids)
  try {
    builder.start()
    await builder.waitUntilReady(signal)
    return builder.toHerd()
  } catch (error) {
    await builder.stop()
    throw error
  }
}

class HerdBuilder {
  readonly #strategy: StrategyName
  readonly #kidCount: number
  readonly #sharedCounters = createCounters()
  readonly #processes: LabProcess[] = []
  readonly #listenerFds: number[] = []
  /** File descriptors that are passed to the children and closed here once they are spawned. */
  readonly #childFds: number[] = []
  #parent: LabProcess | undefined
  #port = 0
  #stopPromise: Promise<void> | undefined

  constructor(strategy: StrategyName, kids: number) {
    this.#strategy = strategy
    this.#kidCount = kids
  }

  start(): void {
    switch (this.#strategy) {
      case 'accept':
      case 'flock':
        this.#startKids(() => [this.#getSharedListener({ blocking: true })])
        break
      case 'poll':
      case 'epoll':
      case 'epollexclusive':
        this.#startKids(() => [this.#getSharedListener({ blocking: false })])
        break
      case 'reuseport':
        this.#startKids(() => [this.#listenWithReusePort()])
        break
      case 'command':
      case 'queue':
        this.#startWithLabParent()
        break
      case 'preforkd':
        this.#startPreforkd()
        break
      case 'cluster-rr':
      case 'cluster-none':
        this.#parent = this.#launch(
          'herd/lab-cluster.js',
          [this.#strategy, `${this.#kidCount}`],
          [this.#getSharedListener({ blocking: false })],
        )
        break
      case 'cluster-reuseport':
        this.#startClusterWithPort()
        break
    }
    for (const fd of this.#childFds.splice(0)) close(fd)
  }

  #launch(file: string, args: readonly string[], fds: readonly number[]): LabProcess {
    const labProcess = new LabProcess(file, args, fds, { HERD_MEMORY: this.#sharedCounters.path })
    this.#processes.push(labProcess)
    return labProcess
  }

  /** Returns the listener that all kids share, and opens it on first use. */
  #getSharedListener({ blocking }: { blocking: boolean }): number {
    const [first] = this.#listenerFds
    if (first !== undefined) return first
    const { fd, port } = listenOnLoopback(0, backlog, { reusePort: false })
    this.#listenerFds.push(fd)
    this.#port = port
    setNonBlocking(fd, !blocking)
    return fd
  }

  /** Opens another SO_REUSEPORT listener on the same port. */
  #listenWithReusePort(): number {
    const { fd, port } = listenOnLoopback(this.#port, backlog, { reusePort: true })
    this.#listenerFds.push(fd)
    this.#port = port
    setNonBlocking(fd, false)
    return fd
  }

  #startKids(descriptors: (kid: number) => number[]): void {
    for (let kid = 0; kid < this.#kidCount; kid++) {
      this.#launch(
        'herd/lab-kid.js',
        [this.#strategy, this.#sharedCounters.path, `${kid}`],
        descriptors(kid),
      )
    }
  }

  #startWithLabParent(): void {
    const listener = this.#getSharedListener({ blocking: false })
    const openChildPipe = () => {
      const pipe = openPipe()
      this.#childFds.push(pipe.readFd, pipe.writeFd)
      return pipe
    }
    const statusPipe = openChildPipe()
    const commandPipes = Array.from({ length: this.#kidCount }, openChildPipe)
    this.#startKids((kid) => [listener, commandPipes[kid]?.readFd as number, statusPipe.writeFd])
    this.#parent = this.#launch(
      'herd/lab-parent.js',
      [this.#strategy],
      [listener, statusPipe.readFd, ...commandPipes.map(({ writeFd }) => writeFd)],
    )
  }

  #startPreforkd(): void {
    const handler = distFilePath('herd/lab-handler.js')
    const flags = ['--no-config', '--handler', handler, '--listen', 'fd:3', '--log-level', 'warn']
    const args = [...flags, '--kids', `${this.#kidCount}`]
    this.#parent = this.#launch('cli/main.js', args, [this.#getSharedListener({ blocking: false })])
  }

  #startClusterWithPort(): void {
    const { fd, port } = reservePort()
    this.#childFds.push(fd)
    this.#port = port
    this.#parent = this.#launch(
      'herd/lab-cluster.js',
      [this.#strategy, `${this.#kidCount}`, `${port}`],
      [fd],
    )
  }

  async waitUntilReady(signal: AbortSignal): Promise<void> {
    const deadline = performance.now() + herdTimeoutMs
    const { sharedCounters } = this.#sharedCounters
    while (sharedCounters.countReady(this.#kidCount) < this.#kidCount) {
      signal.throwIfAborted()
      this.#checkProcesses()
      if (performance.now() > deadline) {
        const message = `only ${sharedCounters.countReady(this.#kidCount)} of ${this.#kidCount} kids of ${this.#strategy} were ready after ${herdTimeoutMs / 1000} s`
        throw new KidError(message)
      }
      await pause(pollIntervalMs)
    }
  }

  /** The pids of all kids that have started. */
  #startedKidPids(): number[] {
    const { sharedCounters } = this.#sharedCounters
    const allPids = Array.from({ length: this.#kidCount }, (_, kid) =>
      sharedCounters.get(kid, 'pid'),
    )
    return allPids.filter((pid) => pid !== 0)
  }

  #checkProcesses(): void {
    for (const child of this.#processes) child.assertRunning()
  }

  toHerd(): Herd {
    return {
      port: this.#port,
      sharedCounters: this.#sharedCounters.sharedCounters,
      kidPids: this.#startedKidPids(),
      parentPid: this.#parent?.pid,
      backlogLength: () =>
        this.#listenerFds.length === 0
          ? undefined
          : this.#listenerFds.reduce((sum, fd) => sum + Math.max(0, queueDepth(fd)), 0),
      assertProcessesAlive: () => this.#checkProcesses(),
      stop: () => this.stop(),
    }
  }

  /** Stops every process and resolves when the last has exited. Idempotent. */
  stop(): Promise<void> {
    this.#stopPromise ??= this.#stop()
    return this.#stopPromise
  }

  async #stop(): Promise<void> {
    // A real server reaps its own kids, so send it SIGTERM first. The lab's own processes have
    // nothing to clean up.
    const isGraceful = strategyByName(this.#strategy).kind === 'server'
    for (const child of this.#processes) child.sendSignal(isGraceful ? 'SIGTERM' : 'SIGKILL')
    const killTimer = setTimeout(() => {
      for (const child of this.#processes) child.sendSignal('SIGKILL')
    }, herdTimeoutMs / 6)
    await Promise.all(this.#processes.map(({ reaped }) => reaped))
    clearTimeout(killTimer)
    // If a server had to be killed, its kids exit on their parent-death signal or when their IPC
    // channel closes.
    const deadline = performance.now() + herdTimeoutMs
    while (this.#startedKidPids().some(isRunning) && performance.now() < deadline)
      await pause(pollIntervalMs)
    for (const fd of [...this.#childFds.splice(0), ...this.#listenerFds.splice(0)]) close(fd)
    this.#sharedCounters.close()
  }
}

/** Whether the process exists and is not a zombie. */
function isRunning(pid: number): boolean {
  return !['Z', 'X', undefined].includes(readProcessStat(pid)?.state)
}
