/** Applies the rules of half-close-rules.ts to one connection of a TCP handler. */

import { setInterval } from 'node:timers'
import { leakTimeoutMs } from '../../../kid/runtime/abandoned-work.js'
import { slotOf } from '../../../kid/runtime/contract.js'
import type { WarnOfLoss } from '../sockets/lost-response.js'
import { PipedSources } from '../sockets/piped-sources.js'
import {
  type HandlerConfig,
  isChildStdio,
  type SocketConnection,
} from '../sockets/socket-connection.js'
import { findHalfCloseRule, type HalfCloseRule, situations } from './half-close-rules.js'

/** How often a connection without a slot is checked. The kid polls only those that have one. */
const releasedPollIntervalMs = 1_000
/** How often a connection is checked while only a pipe keeps `auto` from ending it. */
const pipePollIntervalMs = 100
/** Any client can cause that warning, so a kid logs it once. */
let hasWarnedOfMissingEnd = false

type WatchedConnection = SocketConnection<HandlerConfig & { readonly warnOfLoss: WarnOfLoss }> & {
  endForHandler(): void
}

/** Created by a connection's first pipe, or when a poll finds that its client has half-closed. */
export class HalfCloseWatcher {
  readonly sources = new PipedSources()
  readonly #connection: WatchedConnection
  #isEndPostponed = false
  #hasReleasedSlot = false
  #hasKeepAlive = false
  #pollTimer: NodeJS.Timeout | undefined
  /** Since when the same rule has applied, without a write. */
  #quiet: { situation: string; bytesWritten: number; since: number } | undefined

  constructor(connection: WatchedConnection) {
    this.#connection = connection
  }

  /** `auto` would end the socket now. Returns whether that must wait for a pipe. */
  postponeEnd(): boolean {
    const { state } = this.sources
    this.#isEndPostponed = state === 'open' || state === 'failed'
    if (this.#isEndPostponed) this.#startPolling(pipePollIntervalMs)
    return this.#isEndPostponed
  }

  /** Call this at each poll while the client has half-closed and our side is open. */
  check(): void {
    const { socket } = this.#connection
    // Without a write, only a probe shows whether the client is still there.
    if (this.sources.state === 'open') this.#enableKeepAlive()
    const rule = this.#findRule()
    if (rule === undefined) {
      this.#quiet = undefined
      return
    }
    const { situation } = rule
    const { bytesWritten } = socket
    const now = performance.now()
    if (this.#quiet?.situation !== situation || this.#quiet.bytesWritten !== bytesWritten)
      this.#quiet = { situation, bytesWritten, since: now }
    const quietMs = now - this.#quiet.since
    if (quietMs >= rule.closeAfterMs) this.#closeSocket(situation)
    else if (quietMs >= rule.releaseAfterMs) this.#releaseSlot(situation)
  }

  /** A source that comes and goes between two polls restarts the times too. */
  restartTimes(): void {
    this.#quiet = undefined
  }

  onClosed(): void {
    clearInterval(this.#pollTimer)
    // No other poll follows, and the handler's promise may never settle.
    if (this.#hasReleasedSlot) this.#connection.onTick()
  }

  #findRule(): HalfCloseRule | undefined {
    const { socket, config, hasHandlerSettled } = this.#connection
    if (socket.writableLength > 0) return undefined
    // A child's reads and writes do not show here.
    if (isChildStdio(socket) && process.getActiveResourcesInfo().includes('ProcessWrap'))
      return undefined
    return findHalfCloseRule({
      hasHandlerSettled,
      hasReceived: socket.bytesRead > 0,
      hasWritten: socket.bytesWritten > 0,
      isRead: socket.isRead,
      isReadToEnd: socket.readableEnded,
      source: this.sources.state,
      isEndPostponed: this.#isEndPostponed,
      hasConnectionTimeout: config.hasConnectionTimeout === true,
    })
  }

  #closeSocket(situation: string): void {
    const connection = this.#connection
    const { state } = this.sources
    connection.logAbandoned(situation)
    if (state === 'open' || state === 'failed') {
      connection.config.warnOfLoss(connection.kid, state === 'failed' ? 'source' : 'quietSource')
      // Not `end()`, which `resetOnFailure` takes for a complete response.
      connection.destroy()
    } else if (isChildStdio(connection.socket)) {
      // `end()` would also shut down the copy of an unref'd child.
      connection.socket.destroy()
    } else connection.endForHandler()
  }

  #releaseSlot(situation: string): void {
    const { kid } = this.#connection
    this.#startPolling(releasedPollIntervalMs)
    if (this.#hasReleasedSlot) return
    this.#hasReleasedSlot = true
    this.#enableKeepAlive()
    slotOf(kid)?.release()
    if (situation !== situations.returned || hasWarnedOfMissingEnd) return
    hasWarnedOfMissingEnd = true
    kid.log.warn(
      { event: 'preforkd.handler.missing_end' },
      'the handler has returned without calling socket.end(), and its client has closed: the slot was released',
    )
  }

  #enableKeepAlive(): void {
    if (this.#hasKeepAlive) return
    this.#hasKeepAlive = true
    const { socket, config } = this.#connection
    socket.setKeepAlive(true, config.tcpKeepAlive ?? leakTimeoutMs)
  }

  #startPolling(intervalMs: number): void {
    clearInterval(this.#pollTimer)
    this.#pollTimer = setInterval(() => this.#connection.onTick(), intervalMs).unref()
  }
}
