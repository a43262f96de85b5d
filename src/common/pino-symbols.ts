/** Lets packages that use their own copy of pino work with the loggers of the bundled one. */

import { EventEmitter } from 'node:events'
import type { Logger } from 'pino'

let isInstalled = false

/**
 * pino-http reads a logger's members through `pino.symbols`, which differ in each copy of pino. So
 * a symbol that a logger lacks is looked up by its description, in `ownSymbols`. This applies to
 * all loggers of that copy. The proxy comes after pino's own prototypes, so their members cost no
 * more than before.
 */
export function acceptForeignPinoSymbols(
  logger: Logger,
  ownSymbols: Readonly<Record<string, symbol>>,
): void {
  if (isInstalled) return
  isInstalled = true
  const byDescription = new Map(Object.values(ownSymbols).map((each) => [each.description, each]))
  const fallback = new Proxy(Object.create(EventEmitter.prototype), {
    get(target, key, receiver) {
      const ownKey = (typeof key === 'symbol' && byDescription.get(key.description)) || key
      return ownKey === key ? Reflect.get(target, key, receiver) : receiver[ownKey]
    },
  })
  let lastPrototype: object = logger
  while (Object.getPrototypeOf(lastPrototype) instanceof EventEmitter) {
    lastPrototype = Object.getPrototypeOf(lastPrototype)
  }
  Object.setPrototypeOf(lastPrototype, fallback)
}
