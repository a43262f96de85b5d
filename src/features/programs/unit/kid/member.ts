/** What the primary and the workers of a unit have in common. */

import type { Address } from 'node:cluster'
import type { KidProcess } from '../../../../kid/lifecycle/kid-process.js'
import type { Inheritance } from '../../../../kid/runtime/loop/inheritance.js'
import { setCloseOnExec } from '../../../../system/descriptors.js'
import { requestSync } from '../../kid/request-channel.js'
import type { UnitReply, UnitRequest } from '../protocol.js'

/**
 * Node.js keeps a message whose `cmd` begins with NODE_ from the program, and emits it as
 * `internalMessage`.
 */
export const internalCmd = 'NODE_PREFORKD'

/** What passes over the IPC channel between a primary and a worker. */
export type InternalMessage =
  | { readonly act: 'listening'; readonly address: Address }
  /** The worker has finished its requests, and waits to be ended. */
  | { readonly act: 'drained' }
  /** The primary has no handler for SIGTERM, so the worker is to end like any kid. */
  | { readonly act: 'end' }

export function onInternalMessage(
  emitter: NodeJS.EventEmitter,
  listener: (message: InternalMessage) => void,
): void {
  emitter.on('internalMessage', (message) => message?.cmd === internalCmd && listener(message))
}

export type InheritedListener = Inheritance['listeners'][number]

export class UnitMember {
  protected readonly kid: KidProcess
  /** The listeners that the kid was started with. */
  protected readonly inherited: readonly InheritedListener[]
  /** Those that the parent may order it for. Only known here if the option `listen` names them. */
  protected served: readonly number[] = []

  constructor(kid: KidProcess, inherited: readonly InheritedListener[]) {
    const { settings } = kid.inheritance
    this.kid = kid
    this.inherited = inherited
    for (const fd of settings.unitPipes ?? []) setCloseOnExec(fd)
  }

  protected request(request: UnitRequest): UnitReply {
    const pipes = this.kid.inheritance.settings.unitPipes
    return (pipes && requestSync<UnitReply>(pipes, `${JSON.stringify(request)}\n`)) ?? {}
  }

  /**
   * Each process of a unit serves only the listeners that it asks for. If the parent has opened
   * them for the program, it knows which these are. Otherwise it learns that here.
   */
  protected reportServed(isServed: (listener: InheritedListener) => boolean): void {
    const { listeners, settings } = this.kid.inheritance
    if (settings.places !== undefined || this.kid.parts.signal.aborted) return
    const before = this.served
    this.served = this.inherited.filter(isServed).map(({ number }) => number)
    for (const listener of this.inherited) {
      const on = this.served.includes(listener.number)
      // An order that is already on its way then accepts nothing.
      if (on) listeners[listener.number] = listener
      else delete listeners[listener.number]
      if (on !== before.includes(listener.number)) {
        this.request({ type: 'listens', listener: listener.number, on })
      }
    }
  }
}
