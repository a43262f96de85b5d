/**
 * A service's signal handlers. Each looks up the signal's action for the current state and runs it.
 */

import { isatty } from 'node:tty'
import type { Preforker, ServerService } from '../../parent/server/preforker.js'
import { actionOn, type Signal, type SignalAction, signals } from './meaning.js'
import { isInForeground, Terminal } from './terminal.js'

/** The most signals to buffer until the server is up. */
const mostKept = 100

/**
 * Signals to replay once the server is up. One list is enough, because a process has one service.
 */
const kept: Signal[] = []
const keep = (signal: Signal) => void (kept.length < mostKept && kept.push(signal))
/**
 * The stop signals keep their default action, which is right while there is nothing to stop
 * gracefully.
 */
const patient = signals.filter((signal) => !['SIGTERM', 'SIGINT', 'SIGQUIT'].includes(signal))

/**
 * Starts buffering signals for the service that is about to run. Otherwise SIGHUP would kill the
 * process, and SIGUSR1 would open Node's inspector.
 */
export function keepSignals(): void {
  for (const signal of patient) process.on(signal, keep)
}

/** Stops buffering and returns the buffered signals. */
export function takeKept(): Signal[] {
  for (const signal of patient) process.off(signal, keep)
  return kept.splice(0)
}

/**
 * Installs a handler for each signal that a service handles. SIGUSR1 needs one from the start, or
 * Node.js would open its inspector. `isAwaited` is true if a supervisor waits for this process, so
 * that an upgrade is refused. With `endsByUsr2`, SIGUSR2 acts like SIGTERM. Returns a function that
 * restores the default actions, to be called when the server has stopped.
 */
export function handleSignals(
  server: Preforker,
  service: ServerService,
  us: { isAwaited(): boolean; readonly endsByUsr2: boolean },
): () => void {
  const stop = (graceful: boolean) => void service.stop({ graceful }).catch(() => {})
  // Failures are only logged.
  const actions: Record<Exclude<SignalAction, 'nothing' | 'later'>, () => void> = {
    stop: () => stop(true),
    quit: () => stop(false),
    reload: () => {
      // Most logrotate configurations send SIGHUP.
      server.reopenLog()
      void service.reload()
    },
    reopenLog: () => server.reopenLog(),
    upgrade: () => void service.upgrade(),
    refuseUpgrade: () => void service.upgrade(),
    more: () => server.resize(1),
    fewer: () => server.resize(-1),
    park: () => server.park(),
  }
  let firstTerm: number | undefined
  const onTerminal = isatty(0) || isatty(2)
  const terminal = new Terminal(() => on('SIGHUP'))
  const on = (sent: Signal) => {
    // Ctrl-C stops gracefully too. A second Ctrl-C stops without waiting for requests.
    const { doing, life } = server
    const isDelayed = life.delay.isOn
    const meansTerm =
      sent === 'SIGINT' ? !isDelayed && isInForeground() : sent === 'SIGUSR2' && us.endsByUsr2
    const signal = meansTerm ? 'SIGTERM' : sent
    const upgrading = server.reloads.changes.isAsked('upgrade')
    const isAwaited = signal === 'SIGUSR2' && us.isAwaited()
    const now = performance.now()
    // During `stopDelay` the stop has not begun, so a second SIGTERM does not speed it up.
    const sinceTerm = firstTerm === undefined || isDelayed ? undefined : now - firstTerm
    if (signal === 'SIGTERM') firstTerm ??= now
    const sinceTerminal = signal === 'SIGHUP' ? terminal.heard() : undefined
    const times = { sinceTerm, sinceTerminal }
    const action = actionOn(signal, { doing, upgrading, isAwaited, onTerminal, ...times })
    if (action === 'nothing') return
    if (action === 'later') return keep(signal)
    if (sent === 'SIGINT' && action === 'stop') server.interrupt()
    actions[action]()
  }
  for (const signal of signals) process.on(signal, on)
  takeKept().forEach(on)
  // Replay in the next turn, after the service manager was notified that the server is up.
  server.once('ready', () => setImmediate(() => kept.splice(0).forEach(on)))
  return () => {
    kept.length = 0
    terminal.close()
    // Deferred, so that a program that exits now does so first. Otherwise a late signal could
    // change its exit code.
    setImmediate(() => {
      for (const signal of signals) process.off(signal, on)
    })
  }
}
