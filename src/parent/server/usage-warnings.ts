/**
 * Warns about habits from node:net and node:cluster that have no effect on a Preforker. These are
 * process warnings, because tests often silence the log.
 */

import type { EventEmitter } from 'node:events'

const adviceByEvent: ReadonlyMap<string | symbol, string> = new Map([
  [
    'connection',
    "connections go to the kids, so serve them in the handler module's default export",
  ],
  ['request', 'requests go to the kids, so serve them in the app or in the handler module'],
  ['listening', "use 'ready', or await start()"],
  ['close', "use 'stop', or await server.closed"],
  ['fork', "use 'spawn'"],
  ['online', "use 'idle'"],
  ['exit', "use 'gone'"],
])

/** Warns once for each event. */
export function warnAboutForeignEvents(server: EventEmitter): void {
  const pendingAdvice = new Map(adviceByEvent)
  server.on('newListener', (event: string | symbol) => {
    const advice = pendingAdvice.get(event)
    if (advice === undefined) return
    pendingAdvice.delete(event)
    process.emitWarning(`a preforker never emits '${String(event)}': ${advice}`)
  })
}

/** Objects and signal names pass, because a bound method may be an event listener. */
export function warnAboutStartArgument(argument: unknown): void {
  if (typeof argument === 'function') process.emitWarning('start() takes no callback: await it')
  if (typeof argument === 'number') process.emitWarning('start() takes no port: set listen')
}

export function warnAboutStopArgument(argument: unknown): void {
  if (typeof argument === 'function') process.emitWarning('stop() takes no callback: await it')
  else if (['timeout', 'force'].some((name) => name in Object(argument)))
    process.emitWarning(
      'stop() takes only { graceful: false }: to limit a graceful stop, set stopTimeout',
    )
}
