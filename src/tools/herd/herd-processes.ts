/**
 * Starts and stops the processes of a strategy for a measurement: its kids, and its parent if it
 * has one.
 */

import { setTimeout as pause } from 'node:timers/promises'
import { KidError } from '../../common/errors.js'
import { distFilePath } from '../../common/package.js'
import { close, openPipe, setNonBlocking } from '../../system/descriptors.js'
import { LabProcess } from './lab/lab-process.js'
import { createCounters } from './lab/shared-counters.js'
import { type StrategyName, strategyByName } from './strategies.js'
import { listenOnLoopback, queueDepth, reservePort } from './system/loopback.js'
import { processStartTime } from './watch/sample.js'

/** How long a herd may take to become ready, and to exit. */
const herdTimeoutMs = 30_000
const pollIntervalMs = 5

/** The usual value of net.core.somaxconn. Overflows are reported. */
const backlog = 4096

/**
 * Starts a strategy and resolves when all its kids are ready.
 * @throws KidError or SystemError, after stopping all its processes
 */
export async function startHerd(
  strategy: StrategyName,
  kids: number,
  signal: AbortSignal,
): Promise<Herd> {
  const herd = new Herd(strategy, kids)
  try {
    herd.start()
    await herd.waitUntilReady(signal)
    return herd
  } catch (error) {
    await herd.stop()
    throw error
  }
}

/** The processes of a strategy. `startHerd` returns one that is ready for connections. */
export class Herd {
  port = 0
  readonly #strategy: StrategyName
  readonly #kidCount: number
  readonly #memory = createCounters()
  readonly sharedCounters = this.#memory.sharedCounters
  readonly #processes: LabProcess[] = []
  readonly #listenerFds: number[] = []
  /** File descriptors that are passed to the children and closed here once they are spawned. */
  readonly #childFds: number[] = []
  #parent: LabProcess | undefined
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
        this.#startKids(() => [this.#listen({ blocking: true, reusePort: true })])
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
    const labProcess = new LabProcess(file, args, fds, { HERD_MEMORY: this.#memory.path })
    this.#processes.push(labProcess)
    return labProcess
  }

  /** Returns the listener that all kids share, and opens it on first use. */
  #getSharedListener({ blocking }: { blocking: boolean }): number {
    return this.#listenerFds[0] ?? this.#listen({ blocking, reusePort: false })
  }

  /** Opens a listener. With SO_REUSEPORT, each further one gets the port of the first. */
  #listen({ blocking, reusePort }: { blocking: boolean; reusePort: boolean }): number {
    const { fd, port } = listenOnLoopback(this.port, backlog, { reusePort })
    this.#listenerFds.push(fd)
    this.port = port
    setNonBlocking(fd, !blocking)
    return fd
  }

  #startKids(descriptors: (kid: number) => number[]): void {
    for (let kid = 0; kid < this.#kidCount; kid++) {
      this.#launch(
        'herd/lab-kid.js',
        [this.#strategy, this.#memory.path, `${kid}`],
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
    this.port = port
    this.#parent = this.#launch(
      'herd/lab-cluster.js',
      [this.#strategy, `${this.#kidCount}`, `${port}`],
      [fd],
    )
  }

  async waitUntilReady(signal: AbortSignal): Promise<void> {
    const deadline = performance.now() + herdTimeoutMs
    const countReady = () => this.sharedCounters.total(this.#kidCount, 'ready')
    while (countReady() < this.#kidCount) {
      signal.throwIfAborted()
      this.assertProcessesAlive()
      if (performance.now() > deadline) {
        const message = `only ${countReady()} of ${this.#kidCount} kids of ${this.#strategy} were ready after ${herdTimeoutMs / 1000} s`
        throw new KidError(message)
      }
      await pause(pollIntervalMs)
    }
  }

  /** The pids of all kids that have started. */
  get kidPids(): number[] {
    const pidOf = (_: unknown, kid: number) => this.sharedCounters.get(kid, 'pid')
    return Array.from({ length: this.#kidCount }, pidOf).filter((pid) => pid !== 0)
  }

  /** @throws KidError if a process has exited */
  assertProcessesAlive(): void {
    for (const child of this.#processes) child.assertRunning()
  }

  /** undefined if the kids have no parent. */
  get parentPid(): number | undefined {
    return this.#parent?.pid
  }

  /** The number of connections in the backlog; undefined if the server opens its own listener. */
  backlogLength(): number | undefined {
    if (this.#listenerFds.length === 0) return undefined
    return this.#listenerFds.reduce((sum, fd) => sum + Math.max(0, queueDepth(fd)), 0)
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
    const isRunning = (pid: number) => processStartTime(pid) !== undefined
    while (this.kidPids.some(isRunning) && performance.now() < deadline) await pause(pollIntervalMs)
    for (const fd of [...this.#childFds.splice(0), ...this.#listenerFds.splice(0)]) close(fd)
    this.#memory.close()
  }
}
