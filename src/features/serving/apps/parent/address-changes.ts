/**
 * Warns when an app requests a different address on a port that is already open, which needs a
 * stop and a start.
 */

import type { KidNumber, ListenerNumber } from '../../../../core/id-types.js'
import { formatListenAddress } from '../../../../options/listen-address.js'
import type { ParentView } from '../../../../parent/loop/parent-view.js'
import type { Listener } from '../../../../system/sockets/listeners.js'

/*
 * The kernel does not allow 127.0.0.1:80 next to 0.0.0.0:80, and closing the old socket would reset
 * its clients. So the app gets the old socket. Many apps first probe their port on several
 * addresses, so only the requests that a kid still holds when it is up count.
 */
export class AddressChanges {
  /** The addresses that each kid has requested, per listener. */
  readonly #requestedAddresses = new Map<KidNumber, Map<ListenerNumber, string[]>>()
  #loggedWarnings = { generation: 0, texts: new Set<string>() }

  onListen(kid: KidNumber, listener: ListenerNumber, address: string): void {
    const byListener = this.#requestedAddresses.get(kid) ?? new Map<ListenerNumber, string[]>()
    // Bounded, because a kid can send any number of requests.
    const addresses = [...(byListener.get(listener) ?? []).slice(0, 3), address]
    this.#requestedAddresses.set(kid, byListener.set(listener, addresses))
  }

  onClose(kid: KidNumber, listener: ListenerNumber): void {
    this.#requestedAddresses.get(kid)?.delete(listener)
  }

  /** Returns the warnings that have not been returned yet in this generation. */
  takeWarnings({ state, listeners }: ParentView): string[] {
    const warnings: string[] = []
    for (const [number, byListener] of this.#requestedAddresses) {
      const kid = state.kids.get(number)
      if (kid === undefined) this.#requestedAddresses.delete(number)
      if (kid?.stage !== 'up' || kid.generation !== state.generations.current) continue
      if (this.#loggedWarnings.generation !== kid.generation) {
        this.#loggedWarnings = { generation: kid.generation, texts: new Set() }
      }
      for (const [listener, addresses] of byListener) {
        if (state.listeners[listener]?.open === false) continue
        const openAddress = formatListenAddress((listeners[listener] as Listener).address)
        if (addresses.includes(openAddress) || this.#loggedWarnings.texts.has(openAddress)) continue
        this.#loggedWarnings.texts.add(openAddress)
        warnings.push(
          `the app asks for ${addresses.join(' and ')}, but the server still listens on ${openAddress}: moving the app to another address on the same port requires a stop and a start`,
        )
      }
    }
    return warnings
  }
}
