/**
 * The kid's side of the messaging benchmark: a preforkd handler, whose `flood` the node:cluster
 * workers use too.
 */

export { default } from './tcp.mjs'

/** A small payload, as most messages are. */
const payload = { path: '/fast', status: 200, milliseconds: 1.5 }

/**
 * Sends messages for the given time. `send` returns a promise if the sender must wait for
 * backpressure.
 */
export async function flood(milliseconds, send) {
  const until = performance.now() + milliseconds
  let sent = 0
  for (; sent % 64 !== 0 || performance.now() < until; sent++) {
    const wait = send('tick', payload)
    if (wait !== undefined) await wait
  }
  send('flooded', sent)
}

export function setup(kid) {
  kid.answer('echo', (data) => data)
  const send = (type, data) => (kid.send(type, data) ? undefined : kid.drained())
  kid.on('flood', (milliseconds) => flood(milliseconds, send))
}
