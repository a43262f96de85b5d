/**
 * A service's signal handlers. Each looks up the signal's action for the current state and runs it.
 */

import { write } from 'node:fs'
import { constants } from 'node:os'
import { isatty } from 'node:tty'
import type { Server } from '../../../parent/server/server.js'
import type { ServerService } from '../../../parent/server/server-view.js'
import { isStoppingGracefully } from '../../../parent/server/states.js'
import {
  actionForSignal,
  duplicateSignalWindowMs,
  handledSignals,
  type Signal,
  type SignalAction,
} from './signal-actions.js'
import { TerminalWatcher } from './terminal.js'

/** The most signals to buffer until the server is up. */
const maxBufferedSignals = 100

/**
 * Signals to replay once the server is up. One list is enough, because a process has one service.
 */
const bufferedSignals: Signal[] = []
const bufferSignal = (signal: Signal) =>
  void (bufferedSignals.length < maxBufferedSignals && bufferedSignals.push(signal))
/** These keep their default action, which is right while there is nothing to stop gracefully. */
const stopSignals: readonly Signal[] = ['SIGTERM', 'SIGINT', 'SIGQUIT']
const bufferableSignals = handledSignals.filter((signal) => !stopSignals.includes(signal))

/** Stands in for the default action, which the kernel does not apply to process 1. */
const exitAsIfKilled = (signal: Signal) => process.exit(128 + constants.signals[signal])

/**
 * Starts buffering signals for the service that is about to run. Otherwise SIGHUP would kill the
 * process, and SIGUSR1 would open Node's inspector.
 */
export function startBufferingSignals(): void {
  for (const signal of bufferableSignals) process.on(signal, bufferSignal)
  if (process.pid === 1) for (const signal of stopSignals) process.on(signal, exitAsIfKilled)
}

/** Stops buffering and returns the buffered signals. */
export function takeBufferedSignals(): Signal[] {
  for (const signal of bufferableSignals) process.off(signal, bufferSignal)
  for (const signal of stopSignals) process.off(signal, exitAsIfKilled)
  return bufferedSignals.splice(0)
}

/**
 * Installs a handler for each signal that a service handles. SIGUSR1 needs one from the start, or
 * Node.js would open its inspector. With `stopsOnSigusr2`, SIGUSR2 acts like SIGTERM. Returns a
 * function that restores the default actions, to be called when the server has stopped.
 */
export function handleSignals(
  server: Server,
  service: ServerService,
  stopsOnSigusr2: boolean,
): () => void {
  const stop = (graceful: boolean) => void service.stop({ graceful }).catch(() => {})
  // Failures are only logged.
  const actions: Record<Exclude<SignalAction, 'nothing' | 'later'>, () => void> = {
    stop: () => stop(true),
    quit: () => stop(false),
    reload: () => void service.reload(),
    reopenLog: () => server.reopenLog(),
    upgrade: () => void service.upgrade(),
    more: () => server.resize(1),
    fewer: () => server.resize(-1),
    park: () => server.park(),
  }
  let isRetryingStart = false
  server.once('startFailed', () => {
    isRetryingStart = true
  })
  let firstStopSignalAt: number | undefined
  let ctrlCHintTimer: NodeJS.Timeout | undefined
  const isOnTerminal = isatty(0) || isatty(2)
  const isInContainer = server.options.container === 'on'
  const terminal = new TerminalWatcher(() => onSignal('SIGHUP'))
  const onSignal = (received: Signal) => {
    const signal = received === 'SIGUSR2' && stopsOnSigusr2 ? 'SIGTERM' : received
    const isUpgrading = server.reloads.changeQueue.isPending('upgrade')
    const now = performance.now()
    const msSinceStopSignal = firstStopSignalAt === undefined ? undefined : now - firstStopSignalAt
    if (signal === 'SIGTERM' || signal === 'SIGINT') firstStopSignalAt ??= now
    const msSinceTerminalClosed = signal === 'SIGHUP' ? terminal.recordSighup() : undefined
    const times = { msSinceStopSignal, msSinceTerminalClosed }
    const action = actionForSignal(signal, {
      state: server.state,
      isUpgrading,
      isRetryingStart,
      isOnTerminal,
      isInContainer,
      ...times,
    })
    if (signal === 'SIGINT') {
      if (action === 'stop') server.onInterrupt()
      // Any earlier, a second Ctrl-C would count as a duplicate of the first.
      ctrlCHintTimer ??= setTimeout(suggestSecondCtrlC, duplicateSignalWindowMs, server).unref()
    }
    if (action === 'nothing') return
    if (action === 'later') return bufferSignal(signal)
    actions[action]()
  }
  for (const signal of handledSignals) process.on(signal, onSignal)
  takeBufferedSignals().forEach(onSignal)
  // Replay in the next turn, after the service manager was notified that the server is up.
  server.once('ready', () => setImmediate(() => bufferedSignals.splice(0).forEach(onSignal)))
  return () => {
    bufferedSignals.length = 0
    clearTimeout(ctrlCHintTimer)
    terminal.close()
    // Deferred, so that a program that exits now does so first. Otherwise a late signal could
    // change its exit code.
    setImmediate(() => {
      for (const signal of handledSignals) process.off(signal, onSignal)
    })
  }
}

function suggestSecondCtrlC({ state, reporter }: Server): void {
  if (!isStoppingGracefully(state)) return
  const text = 'still draining: press Ctrl-C again to stop at once'
  reporter.logger.info({ event: 'server.interrupt_waiting' }, text)
  const isShown = !reporter.log.isSeparateFromStderr && reporter.logger.isLevelEnabled('info')
  // A terminal that is paused or closed must not block or crash the parent.
  if (!isShown && isatty(2)) write(2, `${text}\n`, () => {})
}
