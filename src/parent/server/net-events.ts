/** Warns about listeners for the events of a node:net server, which a Preforker never emits. */

import type { EventEmitter } from 'node:events'

const adviceByEvent: ReadonlyMap<string | symbol, string> = new Map([
  [
    'connection',
    "connections go to the kids, so serve them in the handler module's default export",
  ],
  ['request', 'requests go to the kids, so serve them in the app or in the handler module'],
  ['listening', "use 'ready', or await start()"],
  ['close', "use 'stop', or await server.closed"],
])

/** Warns once for each event. These are process warnings, because tests often silence the log. */
export function warnAboutNetEvents(server: EventEmitter): void {
  const pendingAdvice = new Map(adviceByEvent)
  server.on('newListener', (event: string | symbol) => {
    const advice = pendingAdvice.get(event)
    if (advice === undefined) return
    pendingAdvice.delete(event)
    process.emitWarning(`a preforker never emits '${String(event)}': ${advice}`)
  })
}
