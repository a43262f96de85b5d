/** A logging kid, recorded connection events and a fake clock, for the tests of handlers. */

import type { ConnectionEvents } from '../../../../../src/kid/runtime/contract.js'
import type { Kid } from '../../../../../src/kid/runtime/handler/handler.js'
import { keepsErrorsKey } from '../../../../../src/kid/runtime/handler/shared-symbols.js'
import type { FakeWorld } from '../../../kid/runtime/loop/fake-world.js'

/** A kid that can only log. Each line is `level: message`. */
export function createLoggingKid(fields: Partial<Kid> = {}) {
  const lines: string[] = []
  const methods = ['debug', 'info', 'warn', 'error'].map((level) => [
    level,
    (...args: unknown[]) => lines.push(`${level}: ${args.at(-1)}`),
  ])
  return {
    kid: { log: Object.fromEntries(methods), [keepsErrorsKey]: true, ...fields } as Kid,
    lines,
  }
}

/** Connection events that record their names. */
export function recordEvents() {
  const names: string[] = []
  const events: ConnectionEvents = {
    complete: () => names.push('complete'),
    clientGone: () => names.push('clientGone'),
    closed: () => names.push('closed'),
  }
  return { events, names }
}

/** Runs synchronous code with the world's clock and timers in place of the global ones. */
export function withFakeClock<T>(world: FakeWorld, run: () => T): T {
  const realTimers = { setTimeout, clearTimeout }
  Object.assign(globalThis, { setTimeout: world.setTimeout, clearTimeout: world.clearTimeout })
  Object.defineProperty(performance, 'now', { value: world.now, configurable: true })
  try {
    return run()
  } finally {
    Object.assign(globalThis, realTimers)
    Reflect.deleteProperty(performance, 'now')
  }
}
