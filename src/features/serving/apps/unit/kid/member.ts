/** The base class of a unit's primary and workers. */

import type { Address } from 'node:cluster'
import type { KidProcess } from '../../../../../kid/lifecycle/kid-process.js'
import type { KidStartupInfo } from '../../../../../kid/runtime/loop/startup-info.js'
import { sendRequestSync } from '../../../../../kid/runtime/request-channel.js'
import { setCloseOnExec } from '../../../../../system/descriptors.js'
import type { UnitReply, UnitRequest } from '../protocol.js'

/**
 * Node.js hides a message whose `cmd` starts with NODE_ from the app, and emits it as
 * `internalMessage`.
 */
export const internalMessageCmd = 'NODE_PREFORKD'

/** Our messages on the IPC channel between a primary and a worker. */
export type InternalMessage =
  /** Our code runs in the worker, which now dies with its primary. This is later than `online`. */
  | { readonly act: 'attached' }
  /** For an exclusive server, node:cluster emits no `listening` event. */
  | { readonly act: 'listening'; readonly address: Address; readonly isExclusive: boolean }
  /** The worker has finished its requests, and waits for its primary to stop it. */
  | { readonly act: 'drained' }
  /** The primary's SIGTERM listener is about to run. */
  | { readonly act: 'signalled' }
  /** The primary has no SIGTERM handler, so the worker should exit like any kid. */
  | { readonly act: 'end' }

export function onInternalMessage(
  emitter: NodeJS.EventEmitter,
  listener: (message: InternalMessage) => void,
): void {
  emitter.on(
    'internalMessage',
    (message) => message?.cmd === internalMessageCmd && listener(message),
  )
}

export type InheritedListener = KidStartupInfo['listeners'][number]

export class UnitMember {
  protected readonly kid: KidProcess
  /** The listeners that the kid was started with. */
  protected readonly inheritedListeners: readonly InheritedListener[]
  /**
   * The listeners that this kid takes orders for. Tracked here only if the option `listen` is set.
   */
  protected servedListeners: readonly number[] = []

  constructor(kid: KidProcess, inheritedListeners: readonly InheritedListener[]) {
    const { settings } = kid.startupInfo
    this.kid = kid
    this.inheritedListeners = inheritedListeners
    for (const fd of settings.unitPipes ?? []) setCloseOnExec(fd)
  }

  protected requestFromParent(request: UnitRequest): UnitReply {
    const pipes = this.kid.startupInfo.settings.unitPipes
    return (pipes && sendRequestSync<UnitReply>(pipes, `${JSON.stringify(request)}\n`)) ?? {}
  }

  /**
   * Reports which listeners this process serves, because each process of a unit serves only those
   * that it has claimed. Not needed if the parent opened them on request.
   */
  protected reportServedListeners(isServed: (listener: InheritedListener) => boolean): void {
    const { listeners, settings } = this.kid.startupInfo
    if (settings.dynamicListeners !== undefined || this.kid.handleDependencies.signal.aborted)
      return
    const before = this.servedListeners
    this.servedListeners = this.inheritedListeners.filter(isServed).map(({ number }) => number)
    for (const listener of this.inheritedListeners) {
      const isServed = this.servedListeners.includes(listener.number)
      // After the removal, an order that is already in flight accepts nothing.
      if (isServed) listeners[listener.number] = listener
      else delete listeners[listener.number]
      if (isServed !== before.includes(listener.number)) {
        this.requestFromParent({ type: 'listens', listener: listener.number, on: isServed })
      }
    }
  }
}
