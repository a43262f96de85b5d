/**
 * The cluster of node:cluster that a program sees: all kids are in it, and the first is its
 * primary. One for each program.
 */

import cluster from 'node:cluster'
import { Socket as DatagramSocket } from 'node:dgram'
import type { EventEmitter } from 'node:events'
import { Server, Socket } from 'node:net'
import { summarizeError } from '../../../common/errors.js'
import type { Channel } from '../../messages/ipc/channel.js'
import { ChannelError } from '../../messages/ipc/errors.js'
import {
  dismissType,
  listensType,
  type MemberNews,
  type MemberRole,
  memberType,
  saidBy,
  saidTo,
} from '../cluster.js'
import { emulateClusterWorker } from './cluster-worker.js'
import { Members, whenHeard } from './members.js'

/** What a kid is in the cluster. */
export interface Role extends Pick<MemberRole, 'id' | 'isPrimary'> {
  /** To the parent, if that passes on messages. Parents of earlier releases do not. */
  readonly channel?: Channel | undefined
}

/** Hears what the program tells its cluster. */
export interface ClusterEvents {
  /** The program is ready, as it says to pm2: `process.send('ready')`. */
  ready(): void
  /** The program wants to leave the cluster. */
  leave(): void
}

/** How many messages may wait until the program listens for them. */
const mostEarly = 1_000

export class ProgramCluster {
  readonly #role: Role
  readonly #events: ClusterEvents
  readonly #members: Members | undefined
  readonly #heard = new Set<boolean>()
  /** Messages to which nobody has listened yet. */
  readonly #unheard: unknown[] = []
  #hasForked = false
  #hasComplained = false

  /** Call it before the program runs. */
  constructor(role: Role, events: ClusterEvents) {
    this.#role = role
    this.#events = events
    const { id, isPrimary, channel } = role
    emulateClusterWorker(id, isPrimary, (...args) => this.#say(args), events.leave)
    if (channel === undefined) return
    channel.onAny((data, type) => this.#hear(type, data))
    whenHeard(process, () => this.#listen(false))
    const own = Reflect.get(cluster, 'worker') as EventEmitter
    whenHeard(own, () => this.#listen(false))
    if (!isPrimary) return
    whenHeard(cluster, () => this.#listen(true))
    this.#members = new Members({
      send: (to, args) => this.#send(`${saidTo}${to}`, args),
      dismiss: (which) => this.#tell(dismissType, which),
      listens: () => this.#listen(true),
    })
  }

  /** The program forks, so its cluster is the real one from now on. Only `process.send` stays. */
  dissolve(): void {
    this.#hasForked = true
    this.#members?.clear()
    Reflect.deleteProperty(cluster, 'worker')
  }

  #hear(type: string, data: unknown): void {
    if (this.#hasForked) return
    if (type === memberType) this.#members?.take(data as MemberNews)
    else if (type.startsWith(saidTo)) this.#emit(data)
    else if (type.startsWith(saidBy)) {
      const from = Number(type.slice(saidBy.length))
      this.#members?.hear(from, data)
      // pm2's 'ready' is for the primary's cluster alone.
      if (from !== this.#role.id && data !== 'ready') this.#emit(data)
    }
  }

  /** As in Node.js, a message waits until somebody listens. */
  #emit(message: unknown): void {
    if (!this.#heard.has(false)) {
      if (this.#unheard.length < mostEarly) this.#unheard.push(message)
      return
    }
    process.emit('message', message, undefined)
    ;(Reflect.get(cluster, 'worker') as EventEmitter).emit('message', message, undefined)
  }

  /** `process.send`. */
  #say(args: readonly unknown[]): boolean {
    if (args[0] === 'ready') this.#events.ready()
    return this.#send(`${saidBy}${this.#role.id}`, args)
  }

  /** Sends the first of the arguments. The last may be called when that is done. */
  #send(type: string, args: readonly unknown[]): boolean {
    const [message, handle] = args
    const last = args.at(-1)
    const done = typeof last === 'function' ? last : undefined
    const failure = isSocket(handle) ? noSockets : this.#pass(type, message)
    if (failure === undefined) {
      if (done !== undefined) process.nextTick(done, null)
      return true
    }
    if (done !== undefined) process.nextTick(done, new Error(failure))
    if (!this.#hasComplained) process.stderr.write(`${failure}\n`)
    this.#hasComplained = true
    return false
  }

  /** Returns why the message cannot be sent. */
  #pass(type: string, message: unknown): string | undefined {
    try {
      this.#role.channel?.sendToAll(type, message)
      return undefined
    } catch (error) {
      if (!(error instanceof ChannelError)) throw error
      return `a message of the program to its other kids is lost: ${summarizeError(error)}`
    }
  }

  /** Tells the parent something to which no answer matters. */
  #tell(type: string, data: unknown): void {
    this.#role.channel?.ask(type, data).catch(() => {})
  }

  /** The parent passes on nothing to which nobody listens. */
  #listen(asPrimary: boolean): void {
    if (this.#heard.has(asPrimary)) return
    this.#heard.add(asPrimary)
    this.#tell(listensType, asPrimary)
    // The listener is added when this call has ended.
    if (!asPrimary) {
      process.nextTick(() => {
        for (const message of this.#unheard.splice(0)) this.#emit(message)
      })
    }
  }
}

const noSockets =
  'no socket can be sent to another kid, as @socket.io/sticky does: leave it out, and let clients use WebSockets alone'

function isSocket(given: unknown): boolean {
  return [Socket, Server, DatagramSocket].some((kind) => given instanceof kind)
}
