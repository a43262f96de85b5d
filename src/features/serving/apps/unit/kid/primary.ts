/** The first kid of an app. From its first `cluster.fork()` on, it is the primary of a unit. */

import type { ChildProcess } from 'node:child_process'
import cluster, { type Worker } from 'node:cluster'
import { syncBuiltinESMExports } from 'node:module'
import { constants } from 'node:os'
import { loadBuiltinModule } from '../../../../../common/builtins.js'
import { KidError } from '../../../../../common/errors.js'
import { describePendingCount } from '../../../../../kid/lifecycle/drain-rules/pending-items.js'
import type { KidProcess } from '../../../../../kid/lifecycle/kid-process.js'
import type { KidListener } from '../../../../../kid/runtime/handler/handler.js'
import { close, setNonBlocking } from '../../../../../system/descriptors.js'
import { tryUnlink } from '../../../../../system/files/unlink.js'
import { signalProcess } from '../../../../../system/processes/start-process.js'
import { ConnectionSocket } from '../../../sockets/connection-socket.js'
import { socketNameOf, socketPathOf, type WorkerExit, type WorkerPlan } from '../protocol.js'
import {
  acceptFromProcess,
  assertNoOtherClient,
  duplicateFd,
  listenAtFile,
  listenAtName,
} from '../system/worker-sockets.js'
import {
  type InheritedListener,
  internalMessageCmd,
  onInternalMessage,
  UnitMember,
} from './member.js'
import { type InheritedFds, spawnWorker, workerStdio } from './worker-spawn.js'

/** The signals that ask a worker to exit. It may handle any other signal and keep running. */
const terminatingSignals = ['SIGTERM', 'SIGKILL', 'SIGINT', 'SIGQUIT'] as const

/** The state of a worker that has not been reaped yet. */
interface WorkerState {
  /** Its NODE_APP_INSTANCE. */
  readonly appInstance: string
  /** The numbers of the signals that the app has sent to it with `kill()`. */
  readonly sentSignals: ReadonlySet<number>
  isAttached: boolean
  hasListened: boolean
  isDrained: boolean
  /** Whether the app has sent it a message since its SIGTERM listener was called. */
  hasMessageSinceSigterm: boolean
}

export class UnitPrimary extends UnitMember {
  hasForked = false
  readonly #onFirstFork: () => void
  readonly #workers = new Map<Worker, WorkerState>()
  readonly #sharedFds: Readonly<Record<string, number>>
  #isListenerServed: (listener: KidListener) => boolean = () => false
  #forkCount = 0
  #hasSentReady = false

  /** Call it before the app runs, and before other features close their descriptors. */
  constructor(
    kid: KidProcess,
    inheritedListeners: readonly InheritedListener[],
    onFirstFork: () => void,
  ) {
    super(kid, inheritedListeners)
    this.#onFirstFork = onFirstFork
    const { settings } = kid.startupInfo
    const { sharedWithWorkers = [] } = settings
    this.#sharedFds = Object.fromEntries(
      sharedWithWorkers.map((name) => [name, duplicateFd(Reflect.get(settings, name))]),
    )
    Reflect.set(cluster, 'fork', (env?: object) => this.#forkWorker(env))
    syncBuiltinESMExports()
  }

  /** The app has opened or closed a server. */
  onServersChanged(isServed: (listener: KidListener) => boolean): void {
    this.#isListenerServed = isServed
    if (this.hasForked) this.reportServedListeners(isServed)
  }

  /** The app has called `process.send('ready')`. */
  onReady(): void {
    this.#hasSentReady = true
    if (this.hasForked) this.requestFromParent({ type: 'ready', kid: this.kid.startupInfo.number })
  }

  #forkWorker(env: object | undefined): Worker {
    const isFirst = !this.hasForked
    if (isFirst) this.#becomePrimary()
    const index = this.#lowestFreeIndex()
    const { plan, pipes } = this.#connectWorker(index)
    if (isFirst && this.#hasSentReady) this.onReady()
    const variables = { NODE_APP_INSTANCE: String(index), ...env }
    let worker: Worker
    try {
      const { inheritsStdout } = this.kid.startupInfo.settings
      worker = spawnWorker(plan, pipes, this.#inheritedFds(), variables, inheritsStdout)
    } catch (error) {
      this.#reportExit(plan.kid, { code: null, signal: null, isCrash: false, isReplaced: false })
      throw error
    } finally {
      for (const fd of pipes) close(fd)
    }
    this.#forkCount++
    this.#watchWorker(worker, plan.kid, String(variables.NODE_APP_INSTANCE))
    return worker
  }

  #becomePrimary(): void {
    this.#onFirstFork()
    this.hasForked = true
    this.kid.beforeShutdownSignal = (hasHandler) => this.#stopWorkers(hasHandler)
    process.on('exit', () => {
      // A worker that is still starting would crash with EPIPE, and hide the real error in the log.
      for (const [worker, { isAttached }] of this.#workers)
        if (!isAttached) signalProcess(worker.process, 'SIGKILL')
    })
    this.servedListeners = this.inheritedListeners
      .filter(this.#isListenerServed)
      .map(({ number }) => number)
    this.reportServedListeners(this.#isListenerServed)
  }

  /**
   * The lowest unused worker index. A long canary starts at its own index, so it has no instance 0.
   */
  #lowestFreeIndex(): number {
    // Apps fork a replacement as soon as a worker has disconnected.
    const stayingWorkers = [...this.#workers].filter(
      ([worker, state]) =>
        worker.isConnected() && !worker.exitedAfterDisconnect && !isTerminating(state),
    )
    let { index } = this.kid.startupInfo
    while (stayingWorkers.some(([, { appInstance }]) => appInstance === String(index))) index++
    return index
  }

  /**
   * Registers a worker with the parent, and accepts its pipes.
   * @throws KidError, SystemError
   */
  #connectWorker(index: number): { plan: WorkerPlan; pipes: number[] } {
    const socket = loadBuiltinModule('crypto').randomUUID()
    const listener = listenAtName(socketNameOf(socket))
    const firstFd = workerStdio().length
    const pipes: number[] = []
    let fileListener: number | undefined
    let plan: WorkerPlan | undefined
    try {
      fileListener = listenAtFile(socketPathOf(socket))
      const firstListener = listener ?? fileListener
      if (firstListener === undefined)
        throw new KidError("cannot fork a worker: /tmp is not writable; set clusterPrimary: 'off'")
      const reply = this.requestFromParent({
        type: 'fork',
        socket,
        firstFd,
        index,
        listeners: this.servedListeners,
      })
      plan = reply.plan
      if (plan === undefined)
        throw new KidError(`cannot fork a worker: ${reply.error ?? 'the server has stopped'}`)
      for (const { fd, isNonBlocking, usesFile } of plan.pipes) {
        const source = usesFile ? (fileListener as number) : firstListener
        const pipe = acceptFromProcess(source, this.kid.startupInfo.settings.parent)
        pipes[fd - firstFd] = pipe
        setNonBlocking(pipe, isNonBlocking)
      }
      assertNoOtherClient(firstListener)
      return { plan, pipes }
    } catch (error) {
      for (const fd of Object.values(pipes)) close(fd)
      if (plan !== undefined) this.#reportExit(plan.kid, spawnFailureExit)
      throw error
    } finally {
      if (listener !== undefined) close(listener)
      if (fileListener !== undefined) {
        // An unused socket file is harmless, and must not fail the fork.
        tryUnlink(socketPathOf(socket))
        close(fileListener)
      }
    }
  }

  #inheritedFds(): InheritedFds {
    const sharedFds = this.#sharedFds
    // A draining kid has closed its listeners.
    if (this.kid.handleDependencies.signal.aborted)
      return { listeners: undefined, spareSocketFds: {}, featureFds: sharedFds }
    const spareSocketFds = this.kid.startupInfo.settings.dynamicListeners?.unboundSocketFds ?? {}
    return { listeners: this.inheritedListeners, spareSocketFds, featureFds: sharedFds }
  }

  #watchWorker(worker: Worker, kid: number, appInstance: string): void {
    const child = worker.process
    if (child.pid === undefined) {
      this.#reportExit(kid, spawnFailureExit)
      return
    }
    this.requestFromParent({ type: 'spawned', kid, pid: child.pid })
    const sentSignals = recordSentSignals(child)
    const state = {
      appInstance,
      sentSignals,
      isAttached: false,
      hasListened: false,
      isDrained: false,
      hasMessageSinceSigterm: false,
    }
    this.#workers.set(worker, state)
    interceptSends(child, () => {
      state.hasMessageSinceSigterm = true
    })
    child.on(
      'message',
      (message) => message === 'ready' && this.requestFromParent({ type: 'ready', kid }),
    )
    onInternalMessage(child, (message) => {
      if (message.act === 'attached') state.isAttached = true
      if (message.act === 'drained') state.isDrained = true
      if (message.act !== 'listening') return
      state.hasListened = true
      if (message.isExclusive) return
      Reflect.set(worker, 'state', 'listening')
      worker.emit('listening', message.address)
      cluster.emit('listening', worker, message.address)
    })
    // Both are prepended, because the app's own listeners may fork again or exit.
    let forksAtDisconnect: number | undefined
    child.prependOnceListener('disconnect', () => {
      forksAtDisconnect = this.#forkCount
    })
    child.prependOnceListener('exit', (code, signal) => {
      this.#workers.delete(worker)
      this.kid.drain.pollNow()
      const hasFailed = code !== 0 || (state.hasListened && !worker.exitedAfterDisconnect)
      const isReplaced = this.#forkCount > (forksAtDisconnect ?? this.#forkCount)
      const wasKilled =
        isTerminating(state) || (signal !== null && sentSignals.has(constants.signals[signal]))
      this.#reportExit(kid, { code, signal, isCrash: hasFailed && !wasKilled, isReplaced })
    })
  }

  #reportExit(kid: number, exit: WorkerExit): void {
    this.requestFromParent({ type: 'exit', kid, ...exit })
  }

  /**
   * Waits until the workers have drained. Then stops them, unless the app has its own handler.
   */
  async #stopWorkers(hasHandler: boolean): Promise<void> {
    const isServing = ([worker, { hasListened, isDrained }]: [Worker, WorkerState]) =>
      hasListened && !isDrained && worker.isConnected()
    const { drain } = this.kid
    await drain.waitUntil(
      () => ![...this.#workers].some(isServing) || performance.now() >= drain.deadlines.signal,
    )
    if (hasHandler) return this.#trackSignalledWorkers()
    // Workers that are forked after this point die with the primary.
    const workers = [...this.#workers.keys()]
    for (const worker of workers) {
      if (worker.isConnected()) worker.send({ cmd: internalMessageCmd, act: 'end' }, () => {})
      // If the worker exits meanwhile, `disconnect()` fails with EPIPE.
      worker.on('error', () => {})
    }
    cluster.disconnect()
    // The last worker's exit must not empty the event loop before teardown.
    this.kid.loop.commandWatcher.ref()
    await drain.waitUntil(() => !workers.some((worker) => this.#workers.has(worker)))
  }

  /** The app's listener is not done while a worker that it has signalled or written to runs. */
  #trackSignalledWorkers(): void {
    for (const [worker, state] of this.#workers) {
      if (worker.isConnected()) worker.send({ cmd: internalMessageCmd, act: 'signalled' }, () => {})
      state.hasMessageSinceSigterm = false
    }
    this.kid.pendingWorkers = () => {
      const stopping = [...this.#workers.values()].filter(
        (state) => state.hasMessageSinceSigterm || state.sentSignals.size > 0,
      )
      return describePendingCount(stopping.length, 'a worker', 'workers')
    }
  }
}

const spawnFailureExit: WorkerExit = { code: null, signal: null, isCrash: true, isReplaced: false }

/** Records what `kill()` sends. `child.killed` does not help: any signal sets it permanently. */
function recordSentSignals(child: ChildProcess): ReadonlySet<number> {
  const signals = new Set<number>()
  const { kill } = child
  child.kill = function (this: ChildProcess, signal = 'SIGTERM') {
    const isSent = kill.call(this, signal)
    // Node.js accepts a name in any letter case.
    const name = String(signal).toUpperCase() as NodeJS.Signals
    if (isSent) signals.add(constants.signals[name] ?? signal)
    return isSent
  }
  return signals
}

function isTerminating({ sentSignals }: WorkerState): boolean {
  return terminatingSignals.some((name) => sentSignals.has(constants.signals[name]))
}

/**
 * Calls `onSend` for each message, and destroys sockets after they are sent. Node.js takes their
 * descriptor but never closes them, so they would keep their slots.
 */
function interceptSends(child: ChildProcess, onSend: () => void): void {
  const { send } = child
  child.send = function (this: ChildProcess, ...args: unknown[]) {
    onSend()
    const [message, handle, options] = args
    const lastArg = args.at(-1)
    if (!(handle instanceof ConnectionSocket) || (options as { keepOpen?: boolean })?.keepOpen) {
      return Reflect.apply(send, this, args)
    }
    const onSent = (error: Error | null) => {
      if (error === null) handle.destroy()
      if (typeof lastArg === 'function') lastArg(error)
      else if (error !== null) child.emit('error', error)
    }
    return Reflect.apply(send, this, [
      message,
      handle,
      typeof options === 'object' ? options : {},
      onSent,
    ])
  } as typeof send
}
