/**
 * The kid's debugger, for `inspectKids`. Logs its address, or waits until the previous kid has
 * freed the port.
 */

import inspector from 'node:inspector'
import { connect } from 'node:net'
import { writeLogLine } from '../../../../kid/runtime/handler/log.js'
import type { DebuggerAddress } from '../../../../options/definitions/debugger.js'

/** How often to retry a port that is in use. */
const retryIntervalMs = 250

/**
 * Logs the debugger's address. Node.js opens the debugger before the kid's code runs, but gives up
 * if the port is in use. During a reload or recycling, the previous kid still holds the port. So
 * retry until it is free, unless `drain` aborts first.
 */
export function startDebugger(address: DebuggerAddress, drain: AbortSignal): void {
  const hostAndPort = `${address.host}:${address.port}`
  if (inspector.url() !== undefined) {
    writeLogLine('info', 'preforkd.debugger.listening', `debugger listens on ${hostAndPort}`)
    return
  }
  writeLogLine(
    'info',
    'preforkd.debugger.port_in_use',
    `debugger waits for ${hostAndPort}, which is taken`,
  )
  const host = address.host.replace(/^\[(.*)\]$/, '$1')
  const timer = setInterval(() => {
    const probe = connect({ host, port: address.port })
    probe.unref().once('connect', () => probe.destroy())
    probe.once('error', () => {
      if (drain.aborted || inspector.url() !== undefined) return
      inspector.open(address.port, host)
      if (inspector.url() === undefined) return
      clearInterval(timer)
      writeLogLine('info', 'preforkd.debugger.listening', `debugger listens on ${hostAndPort}`)
    })
  }, retryIntervalMs).unref()
  drain.addEventListener('abort', () => clearInterval(timer))
}

/**
 * Closes the debugger's port, and blocks until an attached debugger has detached. Only Node.js 20
 * does this by itself in `process.exit`.
 */
export function closeDebugger(): void {
  if (inspector.url() === undefined) return
  writeLogLine(
    'info',
    'preforkd.debugger.closing',
    'Waiting for the debugger to disconnect, if one is attached',
  )
  inspector.close()
}
