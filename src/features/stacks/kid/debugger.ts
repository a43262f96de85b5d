/**
 * The kid's debugger, for `inspectKids`. Logs its address, or waits until the previous kid has
 * freed the port.
 */

import inspector from 'node:inspector'
import { connect } from 'node:net'
import type { DebuggerPlace } from '../options.js'

/** How often to retry a port that is in use. */
const retryEvery = 250

/**
 * Logs the debugger's address. Node.js opens the debugger before the kid's code runs, but gives up
 * if the port is in use. During a reload or recycling, the previous kid still holds the port. So
 * retry until it is free, unless `drain` aborts first.
 */
export function tellDebugger(place: DebuggerPlace, drain: AbortSignal): void {
  const at = `${place.host}:${place.port}`
  if (inspector.url() !== undefined) {
    say(`debugger listens on ${at}`)
    return
  }
  say(`debugger waits for ${at}, which is taken`)
  const host = place.host.replace(/^\[(.*)\]$/, '$1')
  const timer = setInterval(() => {
    const probe = connect({ host, port: place.port })
    probe.unref().once('connect', () => probe.destroy())
    probe.once('error', () => {
      if (drain.aborted || inspector.url() !== undefined) return
      inspector.open(place.port, host)
      if (inspector.url() === undefined) return
      clearInterval(timer)
      say(`debugger listens on ${at}`)
    })
  }, retryEvery).unref()
  drain.addEventListener('abort', () => clearInterval(timer))
}

/**
 * Closes the debugger's port, and blocks until an attached debugger has detached. Only Node.js 20
 * does this by itself in `process.exit`.
 */
export function closeDebugger(): void {
  if (inspector.url() === undefined) return
  say('Waiting for the debugger to disconnect, if one is attached')
  inspector.close()
}

/** Logs through stderr, because the kid's logger is loaded only when a handler logs. */
function say(msg: string): void {
  process.stderr.write(`${JSON.stringify({ level: 30, msg })}\n`)
}
