/**
 * Emulates node:cluster for an app: all kids are members, and the first is the primary. One
 * instance per process.
 */

import { AsyncResource } from 'node:async_hooks'
import cluster from 'node:cluster'
import { Socket as DatagramSocket } from 'node:dgram'
import type { EventEmitter } from 'node:events'
import { Server, Socket } from 'node:net'
import { summarizeError } from '../../../../common/errors.js'
import { writeLogLine } from '../../../../kid/runtime/handler/log.js'
import type { Channel } from '../../messages/ipc/channel.js'
import { ChannelError } from '../../messages/ipc/errors.js'
import {
  type ClusterMemberEvent,
  type ClusterMemberRole,
  fromKidTypePrefix,
  isNeededMessageType,
  memberEventType,
  replaceKidMessageType,
  subscribeMessageType,
  toKidTypePrefix,
} from '../cluster.js'
import { ClusterMembers, onMessageListenerAdded } from './cluster-members.js'
import { emulateClusterWorker } from './cluster-worker.js'

/** A kid's identity in the cluster, and its message channel. */
export interface ClusterRole extends Pick<ClusterMemberRole, 'id' | 'isPrimary'> {
  /** The channel to the parent. Undefined if the parent relays no messages. */
  readonly channel?: Channel | undefined
}

/** Callbacks for the app's calls to the cluster API. */
interface ClusterEvents {
  /** The app has called `process.send('ready')`, as for pm2. */
  onReady(): void
  /** The app has disconnected from the cluster. */
  onDisconnect(): void
  /** Another kid's message is about to reach the listeners of this primary. */
  onPrimaryMessage?(): void
}

/** How many messages are buffered until the app adds a listener. */
const maxBufferedMessages = 1_000

export class EmulatedCluster {
  readonly #role: ClusterRole
  readonly #events: ClusterEvents
  readonly #members: ClusterMembers | undefined
  readonly #subscriptions = new Set<boolean>()
  /** Messages that arrived before the app added a listener. */
  readonly #bufferedMessages: unknown[] = []
  #hasForked = false
  #hasWarned = false

  /** Call it before the app runs. */
  constructor(role: ClusterRole, events: ClusterEvents) {
    this.#role = role
    this.#events = events
    const { id, isPrimary, channel } = role
    emulateClusterWorker(
      id,
      isPrimary,
      (...args) => this.#emulateProcessSend(args),
      events.onDisconnect,
    )
    if (channel === undefined) return
    channel.onAny((data, type) => this.#onMessage(type, data))
    onMessageListenerAdded(process, () => this.#subscribeToMessages(false))
    const ownWorker = Reflect.get(cluster, 'worker') as EventEmitter
    onMessageListenerAdded(ownWorker, () => this.#subscribeToMessages(false))
    if (!isPrimary) return
    onMessageListenerAdded(cluster, () => this.#subscribeToMessages(true))
    this.#members = new ClusterMembers({
      send: (to, args) => this.#sendMessage(`${toKidTypePrefix}${to}`, args),
      requestReplacement: (kid) => this.#notifyParent(replaceKidMessageType, kid),
      onMessageListener: () => this.#subscribeToMessages(true),
    })
  }

  /**
   * Ends the emulation when the app forks and so uses the real cluster. `process.send` stays.
   */
  endEmulation(): void {
    this.#hasForked = true
    this.#members?.clear()
    Reflect.deleteProperty(cluster, 'worker')
  }

  /**
   * Whether the listeners of this primary would miss messages if it exited now. The answer shares
   * the channel with the messages, so it arrives after the last one.
   */
  async isNeededAsPrimary(): Promise<boolean> {
    if (this.#hasForked || !this.#subscriptions.has(true)) return false
    return (await this.#role.channel?.ask(isNeededMessageType).catch(() => false)) === true
  }

  #onMessage(type: string, data: unknown): void {
    if (this.#hasForked) return
    if (type === memberEventType) this.#members?.handleMemberEvent(data as ClusterMemberEvent)
    else if (type.startsWith(toKidTypePrefix)) this.#emitMessage(data)
    else if (type.startsWith(fromKidTypePrefix)) {
      const senderId = Number(type.slice(fromKidTypePrefix.length))
      if (this.#subscriptions.has(true)) this.#events.onPrimaryMessage?.()
      this.#members?.receiveMessage(senderId, data)
      // pm2's 'ready' is emitted only on the primary's `cluster` object.
      if (senderId !== this.#role.id && data !== 'ready') this.#emitMessage(data)
    }
  }

  /** As in Node.js, a message is buffered until there is a listener. */
  #emitMessage(message: unknown): void {
    if (!this.#subscriptions.has(false)) {
      if (this.#bufferedMessages.length < maxBufferedMessages) this.#bufferedMessages.push(message)
      return
    }
    process.emit('message', message, undefined)
    ;(Reflect.get(cluster, 'worker') as EventEmitter).emit('message', message, undefined)
  }

  /** Implements `process.send`. */
  #emulateProcessSend(args: readonly unknown[]): boolean {
    if (args[0] === 'ready') this.#events.onReady()
    return this.#sendMessage(`${fromKidTypePrefix}${this.#role.id}`, args)
  }

  /** Sends the first argument. The last one may be a completion callback. */
  #sendMessage(type: string, args: readonly unknown[]): boolean {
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
      this.#role.channel?.sendToAll(type, asNodeSendsIt(message))
      return undefined
    } catch (error) {
      if (!(error instanceof ChannelError)) throw error
      return `a message of the app to its other kids is lost: ${summarizeError(error)}`
    }
  }

  /** Sends a request to the parent, and ignores the reply. */
  #notifyParent(type: string, data: unknown): void {
    this.#role.channel?.ask(type, data).catch(() => {})
  }

  /** Subscribes at the parent, which relays messages only to kids that have a listener. */
  #subscribeToMessages(asPrimary: boolean): void {
    if (this.#subscriptions.has(asPrimary)) return
    this.#subscriptions.add(asPrimary)
    this.#notifyParent(subscribeMessageType, asPrimary)
    // `newListener` fires before the listener is added, so flush the buffer in the next tick.
    if (!asPrimary) {
      process.nextTick(() => {
        for (const message of this.#bufferedMessages.splice(0))
          new AsyncResource('preforkd').runInAsyncScope(this.#emitMessage, this, message)
      })
    }
  }
}

const cannotSendSocketMessage =
  'no socket can be sent to another kid, as @socket.io/sticky does: leave it out, because preforkd keeps sessions sticky itself'

function isSocket(value: unknown): boolean {
  return [Socket, Server, DatagramSocket].some((kind) => value instanceof kind)
}

/** Node.js sends a Map or an ArrayBuffer as JSON, where a channel throws or sends bytes. */
function asNodeSendsIt(message: unknown): unknown {
  const isSpecial = Symbol.toStringTag in Object(message) && !(message instanceof Uint8Array)
  return isSpecial ? JSON.parse(JSON.stringify(message)) : message
}
