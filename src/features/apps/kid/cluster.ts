/**
 * Emulates node:cluster for a program: all kids are members, and the first is the primary. One
 * instance per process.
 */

import cluster from 'node:cluster'
import { Socket as DatagramSocket } from 'node:dgram'
import type { EventEmitter } from 'node:events'
import { Server, Socket } from 'node:net'
import { summarizeError } from '../../../common/errors.js'
import { writeLogLine } from '../../../kid/runtime/handler/log.js'
import type { Channel } from '../../messages/ipc/channel.js'
import { ChannelError } from '../../messages/ipc/errors.js'
import {
  fromKidPrefix,
  type MemberEvent,
  type MemberRole,
  memberEventType,
  replaceKidType,
  subscribeType,
  toKidPrefix,
} from '../cluster.js'
import { emulateClusterWorker } from './cluster-worker.js'
import { ClusterMembers, onMessageListenerAdded } from './members.js'

/** A kid's identity in the cluster, and its message channel. */
export interface ClusterRole extends Pick<MemberRole, 'id' | 'isPrimary'> {
  /**
   * The channel to the parent. Undefined for parents of earlier releases, which relay no messages.
   */
  readonly channel?: Channel | undefined
}

/** Callbacks for the program's calls to the cluster API. */
export interface ClusterEvents {
  /** The program has called `process.send('ready')`, as for pm2. */
  ready(): void
  /** The program has disconnected from the cluster. */
  leave(): void
}

/** How many messages are buffered until the program adds a listener. */
const maxBufferedMessages = 1_000

export class ProgramCluster {
  readonly #role: ClusterRole
  readonly #events: ClusterEvents
  readonly #members: ClusterMembers | undefined
  readonly #subscriptions = new Set<boolean>()
  /** Messages that arrived before the program added a listener. */
  readonly #bufferedMessages: unknown[] = []
  #hasForked = false
  #hasWarned = false

  /** Call it before the program runs. */
  constructor(role: ClusterRole, events: ClusterEvents) {
    this.#role = role
    this.#events = events
    const { id, isPrimary, channel } = role
    emulateClusterWorker(id, isPrimary, (...args) => this.#processSend(args), events.leave)
    if (channel === undefined) return
    channel.onAny((data, type) => this.#onMessage(type, data))
    onMessageListenerAdded(process, () => this.#subscribe(false))
    const ownWorker = Reflect.get(cluster, 'worker') as EventEmitter
    onMessageListenerAdded(ownWorker, () => this.#subscribe(false))
    if (!isPrimary) return
    onMessageListenerAdded(cluster, () => this.#subscribe(true))
    this.#members = new ClusterMembers({
      send: (to, args) => this.#send(`${toKidPrefix}${to}`, args),
      dismiss: (kid) => this.#notifyParent(replaceKidType, kid),
      listens: () => this.#subscribe(true),
    })
  }

  /**
   * Ends the emulation when the program forks and so uses the real cluster. `process.send` stays.
   */
  dissolve(): void {
    this.#hasForked = true
    this.#members?.clear()
    Reflect.deleteProperty(cluster, 'worker')
  }

  #onMessage(type: string, data: unknown): void {
    if (this.#hasForked) return
    if (type === memberEventType) this.#members?.take(data as MemberEvent)
    else if (type.startsWith(toKidPrefix)) this.#emit(data)
    else if (type.startsWith(fromKidPrefix)) {
      const senderId = Number(type.slice(fromKidPrefix.length))
      this.#members?.receiveMessage(senderId, data)
      // pm2's 'ready' is emitted only on the primary's `cluster` object.
      if (senderId !== this.#role.id && data !== 'ready') this.#emit(data)
    }
  }

  /** As in Node.js, a message is buffered until there is a listener. */
  #emit(message: unknown): void {
    if (!this.#subscriptions.has(false)) {
      if (this.#bufferedMessages.length < maxBufferedMessages) this.#bufferedMessages.push(message)
      return
    }
    process.emit('message', message, undefined)
    ;(Reflect.get(cluster, 'worker') as EventEmitter).emit('message', message, undefined)
  }

  /** Implements `process.send`. */
  #processSend(args: readonly unknown[]): boolean {
    if (args[0] === 'ready') this.#events.ready()
    return this.#send(`${fromKidPrefix}${this.#role.id}`, args)
  }

  /** Sends the first argument. The last one may be a completion callback. */
  #send(type: string, args: readonly unknown[]): boolean {
    const [message, handle] = args
    const lastArg = args.at(-1)
    const callback = typeof lastArg === 'function' ? lastArg : undefined
    const failure = isSocket(handle) ? cannotSendSocketMessage : this.#trySend(type, message)
    if (failure === undefined) {
      if (callback !== undefined) process.nextTick(callback, null)
      return true
    }
    if (callback !== undefined) process.nextTick(callback, new Error(failure))
    if (!this.#hasWarned) writeLogLine('warn', 'preforkd.messages.send_failed', failure)
    this.#hasWarned = true
    return false
  }

  /** Returns an error text if the message cannot be sent. */
  #trySend(type: string, message: unknown): string | undefined {
    try {
      this.#role.channel?.sendToAll(type, message)
      return undefined
    } catch (error) {
      if (!(error instanceof ChannelError)) throw error
      return `a message of the program to its other kids is lost: ${summarizeError(error)}`
    }
  }

  /** Sends a request to the parent, and ignores the reply. */
  #notifyParent(type: string, data: unknown): void {
    this.#role.channel?.ask(type, data).catch(() => {})
  }

  /** Subscribes at the parent, which relays messages only to kids that have a listener. */
  #subscribe(asPrimary: boolean): void {
    if (this.#subscriptions.has(asPrimary)) return
    this.#subscriptions.add(asPrimary)
    this.#notifyParent(subscribeType, asPrimary)
    // `newListener` fires before the listener is added, so flush the buffer in the next tick.
    if (!asPrimary) {
      process.nextTick(() => {
        for (const message of this.#bufferedMessages.splice(0)) this.#emit(message)
      })
    }
  }
}

const cannotSendSocketMessage =
  'no socket can be sent to another kid, as @socket.io/sticky does: leave it out, because preforkd keeps sessions sticky itself'

function isSocket(value: unknown): boolean {
  return [Socket, Server, DatagramSocket].some((kind) => value instanceof kind)
}
