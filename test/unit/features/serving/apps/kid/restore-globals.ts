/** Undoes what a kid patches for the rest of its life, because test files share a process. */

import channels from 'node:diagnostics_channel'
import { syncBuiltinESMExports } from 'node:module'
import type { Test } from 'tap'

/** Restores the objects' own properties after the test: all of them, or only these names. */
export function restoreProperties(t: Test, target: object, names?: readonly PropertyKey[]): void {
  const descriptors = Object.getOwnPropertyDescriptors(target)
  t.teardown(() => {
    for (const name of names ?? [...Reflect.ownKeys(descriptors), ...Reflect.ownKeys(target)]) {
      if (Object.hasOwn(descriptors, name)) {
        Reflect.defineProperty(target, name, Reflect.get(descriptors, name))
      } else Reflect.deleteProperty(target, name)
    }
    syncBuiltinESMExports()
  })
}

/** Removes the listeners that the test adds for these events. */
export function restoreListeners(t: Test, emitter: NodeJS.EventEmitter, ...events: string[]): void {
  for (const event of events) {
    const before = emitter.listeners(event)
    t.teardown(() => {
      for (const listener of emitter.listeners(event)) {
        if (!before.includes(listener)) emitter.off(event, listener as () => void)
      }
    })
  }
}

/** Ends the diagnostics_channel subscriptions that are made during the test. */
export function restoreSubscriptions(t: Test): void {
  const { subscribe } = channels
  restoreProperties(t, channels, ['subscribe'])
  channels.subscribe = (name, listener) => {
    subscribe(name, listener)
    t.teardown(() => channels.unsubscribe(name, listener))
  }
  syncBuiltinESMExports()
}
