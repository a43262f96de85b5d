/**
 * Makes a port that the parent holds, and that no kid serves, look closed to the app. Many apps
 * connect to their port before they listen, and exit or take another one if that succeeds.
 */

import type { KidProcess } from '../../../../kid/lifecycle/kid-process.js'
import { refuseNewCalls } from '../system/own-backlog.js'
import type { ListenerAddress, ListenerClaims } from './listener-claims.js'

export class UnservedPorts {
  readonly #kid: KidProcess
  readonly #listenerClaims: ListenerClaims
  readonly #isInUnit: () => boolean
  #stopRefusing: (() => void) | undefined

  constructor(kid: KidProcess, listenerClaims: ListenerClaims, isInUnit: () => boolean) {
    this.#kid = kid
    this.#listenerClaims = listenerClaims
    this.#isInUnit = isInUnit
  }

  /** Call this before the app runs, and whenever its servers have changed. */
  update(): void {
    if (this.#listeners.length > 0) this.#stopRefusing ??= refuseNewCalls(() => this.#listeners)
    else {
      this.#stopRefusing?.()
      this.#stopRefusing = undefined
    }
  }

  /** Once a kid of a pool is up, it does not know what the others serve. */
  get #listeners(): readonly ListenerAddress[] {
    const { isUp, startupInfo, handleDependencies } = this.#kid
    const { startsInOutage, maxKids } = startupInfo.settings
    if (this.#isInUnit() || handleDependencies.signal.aborted) return []
    const isAlone = startsInOutage && (!isUp || maxKids === 1)
    return isAlone ? this.#listenerClaims.unservedListeners : []
  }
}
