/** The `kid` object that handlers get: one for the process, and one for each connection. */

import type { Socket } from 'node:net'
import type { Logger } from 'pino'
import { tcpAges } from '../../../system/tcp-info.js'
import type { Slot } from '../contract.js'
import type { ExitHooks } from '../handler/exit-hooks.js'
import type { Detached, Kid, KidListener } from '../handler/handler.js'
import { openLog } from '../handler/log.js'
import { exitHooksOfKid, slotOfKid } from '../handler/shared-symbols.js'
import type { Connection } from './connection.js'
import type { Inheritance } from './inheritance.js'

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
  /** Throws during warm-up. See the feature `preload`. */
  readonly refuseIfWarmed?: (action: string) => void
}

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

  /**
   * For features that extend the handle. Throws during warm-up, when the action must not affect
   * other processes.
   */
  refuseIfWarmed(action: string): void {
    this.#handleParts.refuseIfWarmed?.(action)
  }
}
