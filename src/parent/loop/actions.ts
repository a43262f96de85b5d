/** Performs the effects of the core on kids and listeners, and reports them. Each parent has one, and decides when it acts. */

import type { Action, Effect, Event, ToldEffect } from '../../core/events.js'
import type { KidNumber, ListenerNumber } from '../../core/numbers.js'
import type { State } from '../../core/scoreboard.js'
import { InternalError } from '../../errors.js'
import { type Command, formatCommand } from '../../protocol/commands.js'
import type { Listener } from '../../system/sockets/listeners.js'
import type { KidEnd, KidEvents, KidProcess } from '../kids/kid-process.js'
import type { KidNumbers } from '../kids/spawn/wanted-kid.js'
import { LingeringClose } from './lingering-close.js'
import type { ParentEvents } from './parent-events.js'
import type { Wanted, World } from './world.js'

/**
 * How many kids are killed in one turn of the event loop. Each takes 0.3 ms, most of it in the kernel, and all kids may hang
 * together.
 */
const mostKills = 5

/** What `Actions` needs from the parent. */
export abstract class Commander {
  abstract readonly state: State
  abstract readonly listeners: readonly Listener[]
  /** What clients are told that no kid can serve. */
  abstract readonly overloadReply: string | undefined
  /** What a kid is started with. */
  abstract wanted(numbers: KidNumbers): Wanted
  /** Whether a person may have stopped the kids of a generation. */
  abstract isDebugged(generation: number): boolean
  /** Passes an event to the core. */
  abstract tell(event: Event): void
  /** Asks for a turn in this turn of the event loop. */
  abstract ask(): void

  /** A kid is about to be killed. */
  condemn(_kid: KidNumber): void {}
}

/** What is done for each kind of effect. */
type Deeds = {
  readonly [Type in Action['type'] | 'up']: (effect: Effect & { readonly type: Type }) => void
}

export class Actions {
  readonly #parent: Commander
  readonly #on: ParentEvents
  readonly #world: World
  readonly #watches: ReturnType<World['watch']>[] = []
  /** The processes of living kids, and of dead kids whose output may still explain a failed start. */
  readonly #processes = new Map<KidNumber, KidProcess>()
  /** The kids that are killed in the next turns. */
  readonly #kills: (Effect & { type: 'kill' })[] = []
  /** How many were killed in this turn. */
  #killed = 0
  /** Settles when all output of dead kids has been read. */
  lastWords: Promise<void> = Promise.resolve()
  /** Connections that were shed with a reply, and that their clients have not closed yet. */
  readonly lingering = new LingeringClose()

  constructor(parent: Commander, on: ParentEvents, world: World) {
    this.#parent = parent
    this.#on = on
    this.#world = world
    for (const number of parent.listeners.keys()) this.opened(number)
  }

  /** A listener was opened, so it can be watched. One that was shut and listens again has its watch. */
  opened(listener: ListenerNumber): void {
    // If the poller reports an error, the watch ends. Reading the length of the backlog then shows what it is.
    this.#watches[listener] ??= this.#world.watch(this.#listenerOf(listener).fd, () =>
      this.#parent.tell({ type: 'readable', listener }),
    )
  }

  /** The process of a kid, if it has one. Until any kid was up, also of a dead one, whose output may say why. */
  processOf(kid: KidNumber): KidProcess | undefined {
    return this.#processes.get(kid)
  }

  /** Tells the core for how long the machine had no core for a kid, since it was last told. */
  noteStarving(kid: KidNumber): void {
    const time = this.#processes.get(kid)?.starvation.next() ?? 0
    if (time > 0) this.#parent.tell({ type: 'starved', kid, time })
  }

  /** Performs one effect, and reports it unless it failed. */
  perform(effect: Effect): void {
    const deed = (this.#deeds as Partial<Record<string, (effect: Effect) => void>>)[effect.type]
    if (deed === undefined) this.#on.news(effect as ToldEffect)
    else deed(effect)
  }

  /** All other effects are only reported. */
  readonly #deeds: Deeds = {
    order: (order) => {
      const { kid, seq, listener, count, standing, forQueue } = order
      const type = standing ? 'next' : forQueue ? 'queue' : 'accept'
      if (this.#send(kid, { type, seq, listener, count })) this.#on.news(order)
    },
    watch: ({ listener }) => this.#watches[listener]?.start(),
    unwatch: ({ listener }) => this.#watches[listener]?.stop(),
    spawn: (numbers) => this.#spawn({ ...numbers, number: numbers.kid }),
    leave: ({ kid }) => this.#note(kid, this.#processes.get(kid)?.leave()),
    ping: (command) => this.#question(command.kid, command),
    report: (command) => this.#question(command.kid, command),
    pressure: (command) => void this.#send(command.kid, command),
    lifo: (command) => void this.#send(command.kid, command),
    fifo: (command) => void this.#send(command.kid, command),
    room: (command) => void this.#send(command.kid, command),
    rebalance: (command) => void this.#send(command.kid, command),
    closing: (command) => void this.#send(command.kid, command),
    unpark: (command) => {
      if (this.#send(command.kid, command)) this.#on.news(command)
    },
    quit: ({ kid }) => this.#processes.get(kid)?.signal('SIGQUIT'),
    kill: (kill) => {
      this.#processes.get(kill.kid)?.ignore()
      this.#kills.push(kill)
      if (this.#killed === 0) this.#world.setImmediate(this.#killMore)
      if (this.#killed < mostKills) this.#killNext()
    },
    turnAway: ({ listener, count }) => {
      const { overloadReply } = this.#parent
      const reply =
        overloadReply === undefined ? undefined : { overloadReply, lingering: this.lingering }
      const result = this.#world.shed(this.#listenerOf(listener), count, reply)
      this.#parent.tell({ type: 'shed', listener, ...result })
    },
    shutListener: ({ listener }) => this.#world.shutListener(this.#listenerOf(listener)),
    closeListener: ({ listener: number, handedOver }) => {
      const listener = this.#listenerOf(number)
      // Close the watch first. Kids keep the open file alive, and then the poller keeps its entry.
      this.#watches[number]?.close()
      // From now on the other parent also owns the path of a Unix socket, so do not unlink it.
      if (handedOver) this.#world.close(listener.fd)
      else if (this.#parent.state.settings.commanded) this.#world.retireListener(listener)
      // A server that accepts by itself decides when to stop accepting.
      else this.#world.closeListener(listener)
    },
    again: () => this.#parent.ask(),
    up: (up) => {
      this.#processes.get(up.kid)?.output.release()
      // Now the output of kids that died before no longer explains a failed start, and can be logged.
      for (const [number, process] of this.#processes) {
        if (this.#parent.state.kids.has(number)) continue
        process.output.release()
        this.#processes.delete(number)
      }
      this.#on.news(up)
    },
  }

  /** Calls `act` if a listener is open, and does not watch it meanwhile: its descriptor gets another socket (see `Listener.successor`). */
  whileUnwatched(listener: ListenerNumber, act: () => void): void {
    if (!this.#parent.state.listeners[listener]?.open) return
    const watch = this.#watches[listener]
    const started = watch?.started
    watch?.stop()
    act()
    if (started) watch?.start()
  }

  #killNext(): void {
    const effect = this.#kills.shift()
    if (effect === undefined) return
    this.#killed++
    this.#parent.condemn(effect.kid)
    this.#processes.get(effect.kid)?.signal('SIGKILL')
    this.#on.news(effect)
  }

  /** Kills some of those for whom there was no time in the last turn. */
  readonly #killMore = (): void => {
    this.#killed = 0
    while (this.#killed < mostKills && this.#kills.length > 0) this.#killNext()
    if (this.#killed > 0) this.#world.setImmediate(this.#killMore)
  }

  /** From now on the kid owes an answer. */
  #question(kid: KidNumber, command: Command): void {
    this.noteStarving(kid)
    this.#send(kid, command)
  }

  /** Whether a command has reached its kid; if not, the core is told. */
  #send(kid: KidNumber, command: Command): boolean {
    const sent = this.#processes.get(kid)?.pipes?.send(formatCommand(command))
    if (sent === 'sent') return true
    this.#note(kid, sent, 'seq' in command ? command.seq : undefined)
    return false
  }

  /** Tells the core if a command has not reached its kid: the pipe is full, or has no reader any more. */
  #note(kid: KidNumber, sent: 'sent' | 'full' | 'gone' = 'gone', seq?: number): void {
    if (sent === 'sent') return
    this.#parent.tell({ type: 'unsent', kid, why: sent, ...(seq !== undefined && { seq }) })
  }

  #spawn(numbers: KidNumbers): void {
    const { number } = numbers
    const parent = this.#parent
    const on: KidEvents = {
      status: (status) => parent.tell({ type: 'status', kid: number, status }),
      broke: (detail) => parent.tell({ type: 'broke', kid: number, detail }),
      hangup: () => parent.tell({ type: 'hangup', kid: number }),
      end: (end) => this.#reap(number, end),
      output: (line) => this.#on.output(number, line),
      spawned: (pid) => this.#on.spawned(number, pid),
    }
    let process: KidProcess
    try {
      process = this.#world.spawn(parent.wanted(numbers), on)
    } catch (error) {
      // There are no descriptors left. Report it later, because the effects of the present step are still being reported.
      const end = { code: null, signal: null, spawnError: error as Error }
      this.#world.setImmediate(() => this.#reap(number, end))
      return
    }
    this.#processes.set(number, process)
    if (process.pid !== undefined) this.#on.spawned(number, process.pid)
  }

  #reap(number: KidNumber, end: KidEnd): void {
    // It was to be killed in a later turn. That comes before its end, for whoever hears the news.
    const at = this.#kills.findIndex(({ kid }) => kid === number)
    for (const effect of at < 0 ? [] : this.#kills.splice(at, 1)) this.#on.news(effect)
    const { everUp } = this.#parent.state.pool
    const process = this.#processes.get(number)
    this.#on.ended(number, process?.pid, end)
    if (process !== undefined) {
      // Until a kid has been up, keep the output of dead kids: it explains a failed start.
      if (everUp) process.output.release()
      const words = process.lastWords().finally(() => {
        if (this.#parent.state.pool.everUp) this.#processes.delete(number)
      })
      this.lastWords = this.lastWords.then(() => words)
    }
    this.#parent.tell({ type: 'reaped', kid: number })
  }

  #listenerOf(number: ListenerNumber): Listener {
    const listener = this.#parent.listeners[number]
    if (listener === undefined) throw new InternalError(`no listener ${number}`)
    return listener
  }
}
