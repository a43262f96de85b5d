/** Performs the core's effects on kids and listeners, and reports them. */

import { InternalError } from '../../common/errors.js'
import type { Action, Effect, Event, ReportedEffect } from '../../core/events.js'
import type { KidNumber, ListenerNumber } from '../../core/id-types.js'
import { classifyEnding } from '../../core/kids/ending.js'
import type { KidTimes } from '../../core/pool/load.js'
import { getKid, type State } from '../../core/state.js'
import { type Command, formatCommand } from '../../protocol/commands.js'
import { MAX_CONNECTION_COUNT } from '../../protocol/limits.js'
import type { Listener } from '../../system/sockets/listeners.js'
import type { KidPipes } from '../kids/kid-pipes.js'
import type { KidEvents, KidExit, KidProcess } from '../kids/kid-process.js'
import type { KidIdentifiers } from '../kids/spawn/kid-spec.js'
import type { KidActivity, LoadReader } from './features.js'
import { LingeringClose } from './lingering-close.js'
import type { ParentEvents } from './parent-events.js'
import type { ParentIo, SpawnRequest } from './parent-io.js'

/** Each kill takes 0.3 ms, mostly in the kernel, and all kids may be blocked at the same time. */
const maxKillsPerTurn = 5

/** What `ActionExecutor` needs from the parent. */
export abstract class ActionsHost {
  abstract readonly state: State
  abstract readonly listeners: readonly Listener[]
  /** The reply for connections that are shed. */
  abstract readonly overloadReply: string | undefined
  /** Undefined if the load cannot be measured. */
  loadReader: LoadReader | undefined
  /** Everything needed to spawn a kid. */
  abstract prepareSpawn(numbers: KidIdentifiers): SpawnRequest
  /** Whether a debugger may have paused the kids of a generation. */
  abstract mayBeInDebugger(generation: number): boolean
  /** Passes an event to the core. */
  abstract dispatch(event: Event): void
  /** Schedules a turn of the core in the current event loop iteration. */
  abstract requestTurn(): void

  /** What the features know about a kid's current work. */
  getKidActivity(_kid: KidNumber): KidActivity {
    return {}
  }

  /** Called just before a kid is killed. */
  beforeKill(_kid: KidNumber): void {}
}

/** The handler for each type of action. */
type ActionHandlers = {
  readonly [Type in Action['type'] | 'up' | 'startFailed' | 'backlogReset']: (
    effect: Effect & { readonly type: Type },
  ) => void
}

export class ActionExecutor {
  readonly #parent: ActionsHost
  readonly #callbacks: ParentEvents
  readonly #io: ParentIo
  readonly #listenerWatchers: ReturnType<ParentIo['watch']>[] = []
  /** The processes of live kids, and of dead kids whose output may still explain a failed start. */
  readonly #processes = new Map<KidNumber, KidProcess>()
  /** The pipes of the live kids that have a journal. */
  readonly pipesWithJournal = new Map<KidNumber, KidPipes>()
  /** Kills that are deferred to the next turns. */
  readonly #pendingKills: (Effect & { type: 'kill' })[] = []
  #killsThisTurn = 0
  /** Settles when all output of dead kids has been read. */
  outputFlushed: Promise<void> = Promise.resolve()
  /** Connections that were shed with a reply, and that the client has not closed yet. */
  readonly lingeringClose = new LingeringClose()

  constructor(parent: ActionsHost, on: ParentEvents, io: ParentIo) {
    this.#parent = parent
    this.#callbacks = on
    this.#io = io
    for (const number of parent.listeners.keys()) this.addListener(number)
  }

  /** Creates the watch of a newly opened listener. A reopened listener keeps its existing watch. */
  addListener(listener: ListenerNumber): void {
    // A poll error also ends the watch. The next reading of the backlog length reveals the cause.
    this.#listenerWatchers[listener] ??= this.#io.watch(this.#listenerOf(listener).fd, () =>
      this.#parent.dispatch({ type: 'readable', listener }),
    )
  }

  /**
   * A kid's process, if it has one. Until the first kid is up, this includes dead kids, whose
   * output may explain the failure.
   */
  processOf(kid: KidNumber): KidProcess | undefined {
    return this.#processes.get(kid)
  }

  /** Reports to the core how long a kid has waited for a CPU since the last report. */
  reportCpuStarvation(kid: KidNumber): void {
    const starvedMs = this.#processes.get(kid)?.cpuStarvation.takeCpuWaitMs() ?? 0
    if (starvedMs > 0) this.#parent.dispatch({ type: 'starved', kid, cpuWaitMs: starvedMs })
  }

  /** Performs one effect, and reports it unless it failed. */
  performEffect(effect: Effect): void {
    const handler = (this.#handlers as Partial<Record<string, (effect: Effect) => void>>)[
      effect.type
    ]
    if (handler === undefined) this.#callbacks.onEffect(effect as ReportedEffect)
    else handler(effect)
  }

  /** Effects without a handler are only reported. */
  readonly #handlers: ActionHandlers = {
    order: (order) => {
      const { kid, seq, listener, count, isStanding, forQueue } = order
      const type = isStanding ? 'next' : forQueue ? 'queue' : 'accept'
      if (this.#sendCommand(kid, { type, seq, listener, count })) this.#callbacks.onEffect(order)
    },
    watch: ({ listener }) => this.#listenerWatchers[listener]?.start(),
    unwatch: ({ listener }) => this.#listenerWatchers[listener]?.stop(),
    spawn: (numbers) => this.#spawnKid({ ...numbers, number: numbers.kid }),
    leave: ({ kid }) => this.#reportIfSendFailed(kid, this.#processes.get(kid)?.drain()),
    ping: (command) => this.#sendCommandAwaitingReply(command.kid, command),
    report: (command) => this.#sendCommandAwaitingReply(command.kid, command),
    pressure: (command) => void this.#sendCommand(command.kid, command),
    lifo: (command) => void this.#sendCommand(command.kid, command),
    fifo: (command) => void this.#sendCommand(command.kid, command),
    room: (command) => void this.#sendCommand(command.kid, command),
    rebalance: (command) => void this.#sendCommand(command.kid, command),
    trim: (command) => void this.#sendCommand(command.kid, command),
    retire: (command) => void this.#sendCommand(command.kid, command),
    finish: (command) => void this.#sendCommand(command.kid, command),
    predrain: (command) => void this.#sendCommand(command.kid, command),
    expire: (command) => void this.#sendCommand(command.kid, command),
    closing: (command) => void this.#sendCommand(command.kid, command),
    unpark: (command) => {
      if (this.#sendCommand(command.kid, command)) this.#callbacks.onEffect(command)
    },
    measureLoad: () => {
      const { loadReader, state } = this.#parent
      const timesByKid = new Map<KidNumber, KidTimes>()
      for (const kid of state.kids.keys()) {
        const times = loadReader?.readKidTimes(kid)
        if (times !== undefined) timesByKid.set(kid, times)
      }
      const limits = loadReader?.readLimits() ?? { cores: 0, descriptorLimit: 0 }
      this.#parent.dispatch({ type: 'load', ...limits, timesByKid })
    },
    quit: ({ kid }) => this.#processes.get(kid)?.signal('SIGQUIT'),
    kill: (kill) => {
      this.#processes.get(kill.kid)?.stopReading()
      this.#pendingKills.push(kill)
      if (this.#killsThisTurn === 0) this.#io.setImmediate(this.#killNextBatch)
      if (this.#killsThisTurn < maxKillsPerTurn) this.#killNext()
    },
    shedConnections: ({ listener, count }) => {
      const { overloadReply } = this.#parent
      const reply =
        overloadReply === undefined
          ? undefined
          : { overloadReply, lingeringClose: this.lingeringClose }
      const result = this.#io.shed(this.#listenerOf(listener), count, reply)
      this.#parent.dispatch({ type: 'shed', listener, ...result })
    },
    backlogReset: (reset) => {
      const listener = this.#listenerOf(reset.listener)
      // Its owner keeps it open, so these clients wait for the next start.
      if (listener.inherited) return
      // A backlog of unknown length can only be counted by closing its connections one by one.
      const { count } = listener.depthKnown
        ? reset
        : this.#io.shed(listener, MAX_CONNECTION_COUNT, undefined)
      if (count > 0) this.#callbacks.onEffect({ ...reset, count })
    },
    shutListener: ({ listener }) => this.#io.shutListener(this.#listenerOf(listener)),
    closeListener: ({ listener: number, handedOver }) => {
      const listener = this.#listenerOf(number)
      // Close the watch first: kids keep the file description open, so the poller would keep its
      // entry.
      this.#listenerWatchers[number]?.close()
      // The new parent now owns the path of a Unix socket, so do not unlink it.
      if (handedOver) this.#io.close(listener.fd)
      else if (this.#parent.state.settings.takesOrders) this.#io.retireListener(listener)
      // A server that calls accept() itself decides when to stop accepting, so do not shut it down.
      else this.#io.closeListener(listener)
    },
    distrustDepth: (effect) => {
      this.#listenerOf(effect.listener).depthKnown = false
      this.#callbacks.onEffect(effect)
    },
    again: () => this.#parent.requestTurn(),
    up: (up) => {
      this.#processes.get(up.kid)?.output.releaseWithheldLines()
      // The start has not failed, so the held output of dead kids can be logged now.
      for (const [number, process] of this.#processes) {
        if (this.#parent.state.kids.has(number)) continue
        process.output.releaseWithheldLines()
        this.#processes.delete(number)
      }
      this.#callbacks.onEffect(up)
    },
    startFailed: (failure) => {
      // All kids are dead, and their output explains only this attempt.
      this.#processes.clear()
      this.#callbacks.onEffect(failure)
    },
  }

  /**
   * Runs `callback` with an open listener unwatched, so that it can replace the socket behind the
   * fd (see `Listener.successor`). Does nothing if the listener is closed.
   */
  withListenerUnwatched(listener: ListenerNumber, callback: () => void): void {
    if (!this.#parent.state.listeners[listener]?.open) return
    const watch = this.#listenerWatchers[listener]
    const started = watch?.started
    watch?.stop()
    callback()
    if (started) watch?.start()
  }

  #killNext(): void {
    const effect = this.#pendingKills.shift()
    if (effect === undefined) return
    this.#killsThisTurn++
    this.#parent.beforeKill(effect.kid)
    this.#processes.get(effect.kid)?.signal('SIGKILL')
    this.#callbacks.onEffect(effect)
  }

  /** Performs the next batch of deferred kills. */
  readonly #killNextBatch = (): void => {
    this.#killsThisTurn = 0
    while (this.#killsThisTurn < maxKillsPerTurn && this.#pendingKills.length > 0) this.#killNext()
    if (this.#killsThisTurn > 0) this.#io.setImmediate(this.#killNextBatch)
  }

  /** Sends a command that needs an answer. Starvation is measured first, to set its baseline. */
  #sendCommandAwaitingReply(kid: KidNumber, command: Command): void {
    this.reportCpuStarvation(kid)
    this.#sendCommand(kid, command)
  }

  /** Sends a command, and returns whether that succeeded. A failure is dispatched to the core. */
  #sendCommand(kid: KidNumber, command: Command): boolean {
    const sent = this.#processes.get(kid)?.pipes?.send(formatCommand(command))
    if (sent === 'sent') return true
    this.#reportIfSendFailed(kid, sent, 'seq' in command ? command.seq : undefined)
    return false
  }

  /**
   * Dispatches `unsent` if a command was not written, because the pipe is full or has no reader.
   */
  #reportIfSendFailed(kid: KidNumber, sent: 'sent' | 'full' | 'gone' = 'gone', seq?: number): void {
    if (sent === 'sent') return
    this.#parent.dispatch({ type: 'unsent', kid, reason: sent, ...(seq !== undefined && { seq }) })
  }

  #spawnKid(numbers: KidIdentifiers): void {
    const { number } = numbers
    const parent = this.#parent
    const kidEvents: KidEvents = {
      onStatus: (status, recordedAt) => {
        const isObserved = this.#callbacks.observesStatuses?.() === true
        parent.dispatch({ type: 'status', kid: number, status, isObserved, recordedAt })
      },
      onProtocolViolation: (detail) =>
        parent.dispatch({ type: 'protocolViolation', kid: number, detail }),
      onHangup: () => parent.dispatch({ type: 'hangup', kid: number }),
      onExit: (end) => this.#onKidExit(number, end),
      onOutputLine: (line) => this.#callbacks.onKidOutput(number, line),
      onOutputError: this.#callbacks.onOutputError,
      onOutputLeftOpen: (pipe) => this.#callbacks.onOutputLeftOpen?.(number, pipe),
      onSpawned: (pid) => this.#callbacks.onKidSpawned(number, pid),
    }
    let process: KidProcess
    try {
      process = this.#io.spawn(parent.prepareSpawn(numbers), kidEvents)
    } catch (error) {
      // Out of file descriptors. Report it later, because the current step's effects are still
      // being performed.
      const end = { code: null, signal: null, spawnError: error as Error }
      this.#io.setImmediate(() => this.#onKidExit(number, end))
      return
    }
    this.#processes.set(number, process)
    if (process.pipes?.journal !== undefined) this.pipesWithJournal.set(number, process.pipes)
    if (process.pid !== undefined) this.#callbacks.onKidSpawned(number, process.pid)
  }

  #onKidExit(number: KidNumber, end: KidExit): void {
    this.pipesWithJournal.delete(number)
    // If its kill was still deferred, report that first, so that `kill` always precedes the exit.
    const killIndex = this.#pendingKills.findIndex(({ kid }) => kid === number)
    for (const effect of killIndex < 0 ? [] : this.#pendingKills.splice(killIndex, 1))
      this.#callbacks.onEffect(effect)
    const { state } = this.#parent
    const ending = classifyEnding(state, getKid(state, number), end)
    if (ending === 'finished' && state.settings.autoRestart !== 'on') {
      this.#parent.dispatch({ type: 'succeeded', kid: number })
    }
    const { hasEverBeenUp } = state.pool
    const process = this.#processes.get(number)
    this.#callbacks.onKidExit(number, process?.pid, end, ending)
    if (process !== undefined) {
      // Until a kid has been up, keep the output of dead kids: it explains a failed start.
      if (hasEverBeenUp) process.output.releaseWithheldLines()
      const flushed = process.flushOutput().finally(() => {
        if (this.#parent.state.pool.hasEverBeenUp) this.#processes.delete(number)
      })
      this.outputFlushed = this.outputFlushed.then(() => flushed)
    }
    const { runningRequestCount } = this.#parent.getKidActivity(number)
    this.#parent.dispatch({ type: 'reaped', kid: number, ending, runningRequestCount })
  }

  #listenerOf(number: ListenerNumber): Listener {
    const listener = this.#parent.listeners[number]
    if (listener === undefined) throw new InternalError(`no listener ${number}`)
    return listener
  }
}
