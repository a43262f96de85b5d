/** The `kid` object that handlers get: one for the process, and one for each connection. */

import type { Socket } from 'node:net'
import type { Logger } from 'pino'
import { SlotV2Adapter } from '../../../compat/kid/older-app.js'
import { createSlotV1, slotV1OfKid } from '../../../compat/kid/slot-v1.js'
import { slotV2OfKid } from '../../../compat/kid/slot-v2.js'
import type { Answerer, Data, MessageListener, SharedStore } from '../../../protocol/messaging.js'
import { tcpAges } from '../../../system/tcp-info.js'
import type { Slot } from '../contract.js'
import type { ExitHooks } from '../handler/exit-hooks.js'
import type { Detached, Kid, KidListener } from '../handler/handler.js'
import { openLog } from '../handler/log.js'
import { exitHooksOfKid, slotOfKid } from '../handler/shared-symbols.js'
import type { Connection } from './connection.js'
import type { Inheritance } from './inheritance.js'

/** A kid's channel to the parent. Implemented in features/messages. */
export interface KidMessaging {
  readonly channel: KidChannel | undefined
  createStore(kid: Kid): SharedStore
}

type KidChannel = Pick<Kid, 'send' | 'drained' | 'on' | 'ask' | 'answer'> & {
  sendToAll: Kid['broadcast']
}

/** The parts of the kid that `KidHandle` delegates to. */
export interface HandleParts {
  readonly inheritance: Inheritance
  readonly shutdown: (graceful: boolean) => void
  readonly signal: AbortSignal
  readonly recycle: () => void
  readonly waiting: () => boolean
  readonly pressureListeners: Set<() => void>
  readonly detach: (socket: Socket, detached: Detached) => void
  readonly exitHooks: ExitHooks
  /** Throws during warm-up, when an action must not affect other processes. */
  readonly refuseIfWarmed?: (action: string) => void
  /** Set by the feature `messages`. */
  messaging?: KidMessaging
}

const messagesDisabled = 'messages are disabled: start the server with messages on'

export class KidHandle implements Kid {
  readonly #handleParts: HandleParts
  readonly #connection: Connection | undefined

  constructor(parts: HandleParts, connection?: Connection) {
    this.#handleParts = parts
    this.#connection = connection
  }

  get number(): number {
    return this.#handleParts.inheritance.number
  }

  get index(): number {
    return this.#handleParts.inheritance.index
  }

  get generation(): number {
    return this.#handleParts.inheritance.generation
  }

  get log(): Logger {
    return openLog(this.#handleParts.inheritance.settings.logLevel)
  }

  get listener(): KidListener {
    const listener = this.#connection?.listener ?? this.#handleParts.inheritance.listeners[0]
    return listener as KidListener
  }

  get signal(): AbortSignal {
    return this.#handleParts.signal
  }

  get gone(): AbortSignal {
    return this.#connection?.gone ?? new AbortController().signal
  }

  get waited(): number | undefined {
    const fd = this.#connection?.isOpen ? this.#connection.fd : undefined
    const ageMs = fd === undefined ? -1 : tcpAges(fd).received
    return ageMs < 0 ? undefined : ageMs
  }

  /** For this package's protocols. See contract.ts. */
  get [slotOfKid](): Slot | undefined {
    return this.#connection
  }

  /** The same for other releases. Cached as own properties, so that no other connection pays. */
  get [slotV2OfKid](): SlotV2Adapter | undefined {
    const value = this.#connection && new SlotV2Adapter(this.#connection)
    Object.defineProperty(this, slotV2OfKid, { value })
    return value
  }

  get [slotV1OfKid](): object | undefined {
    const slot = this[slotV2OfKid]
    const value = slot && createSlotV1(slot, this.#handleParts.inheritance.settings.shedAfter)
    Object.defineProperty(this, slotV1OfKid, { value })
    return value
  }

  /** For this package's features. See handler/exit-hooks.ts. */
  get [exitHooksOfKid](): ExitHooks {
    return this.#handleParts.exitHooks
  }

  label(text: string): void {
    const connection = this.#connection
    if (connection?.isOpen && connection.runningWork > 0) connection.label(text)
  }

  shutdown({ now = false } = {}): void {
    this.#handleParts.shutdown(!now)
  }

  recycle(): void {
    this.#handleParts.recycle()
  }

  waiting(): boolean {
    return this.#handleParts.waiting()
  }

  onPressure(listener: () => void): () => void {
    // Wrap the listener, so that adding the same function twice makes two independent
    // subscriptions.
    const wrapper = () => listener()
    this.#handleParts.pressureListeners.add(wrapper)
    return () => void this.#handleParts.pressureListeners.delete(wrapper)
  }

  detach(socket: Socket, detached: Detached): void {
    this.#handleParts.detach(socket, detached)
  }

  send(type: string, data?: Data): boolean {
    return this.#requireChannel().send(type, data)
  }

  broadcast(type: string, data?: Data): boolean {
    return this.#requireChannel().sendToAll(type, data)
  }

  drained(): Promise<void> {
    return this.#requireChannel().drained()
  }

  on(type: string, listener: MessageListener): () => void {
    return this.#requireChannel().on(type, listener)
  }

  async ask(type: string, data?: Data, options?: { timeout?: number }): Promise<Data> {
    return this.#requireChannel().ask(type, data, options)
  }

  answer(type: string, answerer: Answerer): void {
    this.#requireChannel().answer(type, answerer)
  }

  get store(): SharedStore {
    const { messaging } = this.#handleParts
    if (messaging === undefined) throw new Error(messagesDisabled)
    return messaging.createStore(this)
  }

  /** Throws if the kid has no channel, or may not use it yet. */
  #requireChannel(): KidChannel {
    this.#handleParts.refuseIfWarmed?.('use messages')
    const channel = this.#handleParts.messaging?.channel
    if (channel === undefined) throw new Error(messagesDisabled)
    return channel
  }
}
