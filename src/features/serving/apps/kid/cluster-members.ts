/** Emulates `cluster.workers` for the primary: one Worker object for each other kid. */

import type { ChildProcess } from 'node:child_process'
import cluster, { Worker } from 'node:cluster'
import { EventEmitter } from 'node:events'
import type { ClusterMemberEvent } from '../cluster.js'

/** The operations that a primary can perform on another kid. */
interface MemberActions {
  /** Sends a message to the kid. Returns false if that failed. */
  send(id: number, args: readonly unknown[]): boolean
  /** Requests the kid's replacement. The pool starts a successor first. */
  requestReplacement(id: number): void
  /** Called when the app adds a `message` listener. */
  onMessageListener(): void
}

/** The Worker object for another kid. As in Node.js, its methods delegate to `process`. */
export class ClusterMember extends Worker {
  readonly #actions: MemberActions

  constructor(id: number, pid: number | undefined, actions: MemberActions) {
    super()
    this.id = id
    this.#actions = actions
    // The parts of ChildProcess that apps use.
    this.process = Object.assign(new EventEmitter(), {
      pid,
      connected: pid !== undefined,
      exitCode: null,
      signalCode: null,
      send: (...args: unknown[]) => actions.send(id, args),
      kill: (signal?: unknown) => this.#handleKill(signal),
      disconnect: () => void this.disconnect(),
    }) as unknown as ChildProcess
    for (const emitter of [this, this.process])
      onMessageListenerAdded(emitter, () => actions.onMessageListener())
  }

  override disconnect(): this {
    this.exitedAfterDisconnect = true
    this.#actions.requestReplacement(this.id)
    return this
  }

  /** Signal 0 only checks whether the kid is alive. Any other signal has the pool replace it. */
  #handleKill(signal: unknown): boolean {
    if (signal !== 0) this.disconnect()
    return !this.isDead()
  }
}

/** Tracks all other kids, and emits node:cluster's events for them. */
export class ClusterMembers {
  readonly #actions: MemberActions
  readonly #membersById: Record<number, ClusterMember> = {}

  constructor(actions: MemberActions) {
    this.#actions = actions
    Reflect.set(cluster, 'workers', this.#membersById)
  }

  /** Empties `cluster.workers`, so that the real node:cluster can use it. */
  clear(): void {
    for (const id of Object.keys(this.#membersById)) delete this.#membersById[Number(id)]
  }

  /** Emits a message from kid `id`. */
  receiveMessage(id: number, message: unknown): void {
    // The sender may be this kid itself, or a kid of the previous generation.
    const member = this.#membersById[id] ?? new ClusterMember(id, undefined, this.#actions)
    for (const emitter of [member, member.process]) emitter.emit('message', message, undefined)
    cluster.emit('message', member, message, undefined)
  }

  handleMemberEvent({
    is,
    id,
    pid,
    address,
    code = null,
    signal = null,
    isAsked,
  }: ClusterMemberEvent): void {
    const member =
      this.#membersById[id]?.process.pid === pid ? this.#membersById[id] : this.#addMember(id, pid)
    if (member === undefined) return
    if (is !== 'exit') {
      this.#emitMemberEvent(member, is, ...(address === undefined ? [] : [address]))
      return
    }
    Object.assign(member.process, { exitCode: code, signalCode: signal, connected: false })
    member.exitedAfterDisconnect ??= isAsked === true
    delete this.#membersById[id]
    this.#emitMemberEvent(member, 'disconnect')
    member.process.emit('exit', code, signal)
    this.#emitMemberEvent(member, 'exit', code, signal)
  }

  #addMember(id: number, pid: number | undefined): ClusterMember {
    const member = new ClusterMember(id, pid, this.#actions)
    this.#membersById[id] = member
    return member
  }

  #emitMemberEvent(member: ClusterMember, event: string, ...details: unknown[]): void {
    member.emit(event, ...details)
    cluster.emit(event, member, ...details)
  }
}

/** Calls `callback` whenever a `message` listener is added. */
export function onMessageListenerAdded(emitter: NodeJS.EventEmitter, callback: () => void): void {
  emitter.on('newListener', (name) => {
    if (name === 'message') callback()
  })
}
