/**
 * The other kids of a program, as its primary sees them: what node:cluster has for each process of
 * a cluster.
 */

import type { ChildProcess } from 'node:child_process'
import cluster, { Worker } from 'node:cluster'
import { EventEmitter } from 'node:events'
import type { MemberNews } from '../cluster.js'

/** What a primary can do with another kid. */
export interface MemberDeeds {
  /** Sends a message to the kid. Returns whether it keeps up. */
  send(id: number, args: readonly unknown[]): boolean
  /** Wants the kid to leave. The pool starts a successor first. */
  dismiss(id: number): void
  /** Somebody listens for what the kids send. */
  listens(): void
}

/** Another kid. What it does with its `process` is as in Node.js. */
export class Member extends Worker {
  readonly #deeds: MemberDeeds

  constructor(id: number, pid: number | undefined, deeds: MemberDeeds) {
    super()
    this.id = id
    this.#deeds = deeds
    // What programs use of a child process.
    this.process = Object.assign(new EventEmitter(), {
      pid,
      connected: pid !== undefined,
      exitCode: null,
      signalCode: null,
      send: (...args: unknown[]) => deeds.send(id, args),
      kill: (signal?: unknown) => this.#kill(signal),
      disconnect: () => void this.disconnect(),
    }) as unknown as ChildProcess
    for (const emitter of [this, this.process]) whenHeard(emitter, () => deeds.listens())
  }

  override disconnect(): this {
    this.exitedAfterDisconnect = true
    this.#deeds.dismiss(this.id)
    return this
  }

  /** Signal 0 only asks whether it lives. Any other ends it, and the pool decides how. */
  #kill(signal: unknown): boolean {
    if (signal !== 0) this.disconnect()
    return !this.isDead()
  }
}

/** All other kids. Tells the program what happens to them, by the events of node:cluster. */
export class Members {
  readonly #deeds: MemberDeeds
  readonly #byId: Record<number, Member> = {}

  constructor(deeds: MemberDeeds) {
    this.#deeds = deeds
    Reflect.set(cluster, 'workers', this.#byId)
  }

  /** Leaves `cluster.workers` to Node.js. */
  clear(): void {
    for (const id of Object.keys(this.#byId)) delete this.#byId[Number(id)]
  }

  /** A kid has sent this. */
  hear(id: number, message: unknown): void {
    // It may be this kid itself, or one of the generation before.
    const member = this.#byId[id] ?? new Member(id, undefined, this.#deeds)
    for (const emitter of [member, member.process]) emitter.emit('message', message, undefined)
    cluster.emit('message', member, message, undefined)
  }

  take({ is, id, pid, address, code = null, signal = null, isAsked }: MemberNews): void {
    const member = this.#byId[id]?.process.pid === pid ? this.#byId[id] : this.#join(id, pid)
    if (member === undefined) return
    if (is !== 'exit') {
      this.#tell(member, is, ...(address === undefined ? [] : [address]))
      return
    }
    Object.assign(member.process, { exitCode: code, signalCode: signal, connected: false })
    member.exitedAfterDisconnect ??= isAsked === true
    delete this.#byId[id]
    this.#tell(member, 'disconnect')
    member.process.emit('exit', code, signal)
    this.#tell(member, 'exit', code, signal)
  }

  #join(id: number, pid: number | undefined): Member {
    const member = new Member(id, pid, this.#deeds)
    this.#byId[id] = member
    return member
  }

  #tell(member: Member, event: string, ...details: unknown[]): void {
    member.emit(event, ...details)
    cluster.emit(event, member, ...details)
  }
}

/** Calls `tell` when somebody begins to listen for messages. */
export function whenHeard(emitter: NodeJS.EventEmitter, tell: () => void): void {
  emitter.on('newListener', (name) => {
    if (name === 'message') tell()
  })
}
