/**
 * Warns when a program requests a different address on a port that is already open, which needs a
 * restart.
 */

import type { KidNumber, ListenerNumber } from '../../../core/numbers.js'
import { formatListenAddress } from '../../../options/listen-address.js'
import type { Parent } from '../../../parent/loop/parent.js'
import type { Listener } from '../../../system/sockets/listeners.js'

/*
 * The kernel does not allow 127.0.0.1:80 next to 0.0.0.0:80, and closing the old socket would reset
 * its clients. So the program gets the old socket. Many programs first probe their port on several
 * addresses, so only the requests that a kid still holds when it is up count.
 */
export class AddressChanges {
  /** The addresses that each kid has requested, per listener. */
  readonly #requested = new Map<KidNumber, Map<ListenerNumber, string[]>>()
  #warned = { generation: 0, texts: new Set<string>() }

  onListen(kid: KidNumber, listener: ListenerNumber, address: string): void {
    const byListener = this.#requested.get(kid) ?? new Map<ListenerNumber, string[]>()
    // Bounded, because a kid can send any number of requests.
    const addresses = [...(byListener.get(listener) ?? []).slice(0, 3), address]
    this.#requested.set(kid, byListener.set(listener, addresses))
  }

  onClose(kid: KidNumber, listener: ListenerNumber): void {
    this.#requested.get(kid)?.delete(listener)
  }

  /** Returns the warnings that have not been returned yet in this generation. */
  takeWarnings({ state, listeners }: Parent): string[] {
    const warnings: string[] = []
    for (const [number, byListener] of this.#requested) {
      const kid = state.kids.get(number)
      if (kid === undefined) this.#requested.delete(number)
      if (kid?.stage !== 'up' || kid.generation !== state.generations.current) continue
      if (this.#warned.generation !== kid.generation) {
        this.#warned = { generation: kid.generation, texts: new Set() }
      }
      for (const [listener, addresses] of byListener) {
        const openAddress = formatListenAddress((listeners[listener] as Listener).address)
        if (addresses.includes(openAddress) || this.#warned.texts.has(openAddress)) continue
        this.#warned.texts.add(openAddress)
        warnings.push(
          `the program asks for ${addresses.join(' and ')}, but the server still listens on ${openAddress}: changing the address on the same port requires a restart`,
        )
      }
    }
    return warnings
  }
}
