/**
 * A connection of an app that calls `listen()` itself. It releases its slot while it is idle.
 */

import { AsyncResource } from 'node:async_hooks'
import { leakTimeoutMs } from '../../../../kid/runtime/abandoned-work.js'
import { canPark } from '../../../../kid/runtime/close-reason.js'
import { type Slot, slotOf, Work } from '../../../../kid/runtime/contract.js'
import {
  hasNoRecentTraffic,
  idleAfterMs,
  isIdleConnection,
} from '../../../../kid/runtime/loop/idle-connections.js'
import { runAtPollEnd } from '../../../../kid/runtime/loop/poll-end.js'
import { type PeerState, tryDuplicate } from '../../../../system/descriptors.js'
import { hasUnsentOutput, readTcpIdleTimes } from '../../../../system/tcp-info.js'
import { closeWithLingering } from '../../sockets/close-descriptor.js'
import { bindSocketEvents } from '../../sockets/push-context.js'
import { SocketConnection } from '../../sockets/socket-connection.js'
import {
  hasBufferedOutput,
  type TransferProgress,
  trackSocketProgress,
} from '../../sockets/transfer-progress.js'

/** How long data on a parked connection waits for a slot. Checked at each tick. */
const maxResumeWaitMs = 1_000

/*
 * Clients of message brokers and similar servers are often idle for minutes, and 450 of them would
 * fill a kid with 400 slots. So an idle connection is parked, like an HTTP connection between
 * requests. The next data from its client waits for a slot, but not for long: connections that are
 * never idle keep theirs forever. It then goes on without one, and stays in line for the next.
 */
export class AppConnection extends SocketConnection {
  /** Set if the connection may be parked. */
  #slot: Slot | undefined
  /**
   * The work for data received after an idle period; undefined until the connection is first
   * resumed.
   */
  #work: Work | undefined
  /** The data that waits for a slot. */
  #held: { readonly bytes: unknown; readonly since: number } | undefined
  /** Whether data has ever waited. All input then arrives in the context of that data. */
  #isPushBound = false
  /** Since when the client's side has been closed while the app does not read. */
  #unreadSince: number | undefined
  #isPeerGone = false
  /** The app has ended its side and still reads, but the transfer has stalled. */
  #hasStalledAfterEnd = false
  #outputProgress: TransferProgress | undefined

  override get belongsToApp(): boolean {
    return true
  }

  /** A connection stays without its slot while the app sends, but then it is not idle. */
  get isSilent(): boolean {
    const { socket } = this
    if (socket.writableLength > 0) return false
    if (this.#isForgotten) return true
    if (!socket.isSilent && !this.#hasStalledAfterEnd) return false
    return socket.destroyed || hasNoRecentTraffic(readTcpIdleTimes(this.fd))
  }

  get #isForgotten(): boolean {
    const since = this.#unreadSince
    if (since === undefined || this.socket.isRead) return false
    // A socket that the app has never written to may be a job in a queue. For the others, a drain
    // still waits for pending work, which may read the input.
    const wasOnlyWritten = this.#isPeerGone && this.socket.bytesWritten > 0
    if (wasOnlyWritten && slotOf(this.kid)?.parking.isPastInputDeadline) return true
    return performance.now() - since >= leakTimeoutMs
  }

  get hasBufferedOutput(): boolean {
    return hasBufferedOutput(this.socket)
  }

  get outputStallMs(): number | undefined {
    const { fd, socket } = this
    if (socket.destroyed || !(this.hasBufferedOutput || hasUnsentOutput(fd))) return undefined
    // A client that reads nothing may still send heartbeats.
    this.#outputProgress ??= trackSocketProgress(fd, socket, { countsInput: false })
    return this.#outputProgress.idleMs(performance.now())
  }

  /** A copy of the descriptor lingers, or the client's next heartbeat would cause an RST. */
  destroyAndLinger(onClosed: () => void): void {
    const { fd, socket } = this
    // An RST also destroys what the client's kernel has acknowledged, but its app has not read.
    const mayBeUnread =
      !socket.destroyed && (this.isOutputHeld || readTcpIdleTimes(fd).msSinceSent < idleAfterMs)
    const copy = mayBeUnread ? tryDuplicate(fd) : -1
    this.destroy()
    if (copy < 0) onClosed()
    else closeWithLingering(copy, this.kid, onClosed)
  }

  /** Lets the connection release its slot while it is idle. */
  allowParking(slot: Slot): void {
    this.#slot = slot
  }

  override onTick(): void {
    super.onTick()
    if (this.#held !== undefined) {
      if (performance.now() - this.#held.since >= maxResumeWaitMs)
        runAtPollEnd(() => this.#deliverHeldData())
      return
    }
    const { socket } = this
    // If the app reads through a wrapper, such as a TLS socket, the next bytes would bypass
    // `push` and never resume the connection.
    if (this.#slot === undefined || socket.isSilent || socket.destroyed || !socket.isRead) return
    if (!canPark(this.#slot) || socket.writableLength > 0) return
    if (!isIdleConnection(readTcpIdleTimes(this.fd), false)) return
    socket.isSilent = true
    this.#slot.release(this.#work)
  }

  /** As under node, only the app or its client closes a socket that the app has ended. */
  protected override onIdleTimeout(): void {
    if (!this.socket.writableEnded) super.onIdleTimeout()
    else {
      this.#hasStalledAfterEnd = true
      this.#releaseSlot()
    }
  }

  /**
   * The app may read a raw connection's input at any time, so its socket stays open. One that the
   * app seems to have forgotten only releases its slot.
   */
  protected override onPeerState(peer: PeerState): void {
    const { socket } = this
    if (slotOf(this.kid)?.activity !== undefined || socket.readableEnded) super.onPeerState(peer)
    else if (peer === 'open' || socket.isRead) this.#unreadSince = undefined
    else {
      this.#unreadSince ??= performance.now()
      this.#isPeerGone = peer === 'gone'
      if (this.#isPeerGone || this.#isForgotten) this.#releaseSlot()
    }
  }

  #releaseSlot(): void {
    if (!this.config.hasConnectionTimeout) slotOf(this.kid)?.release(this.#work)
  }

  onDataAfterIdle(bytes: unknown): boolean {
    let wantsMore = false
    const begin = () => {
      wantsMore = this.#deliverHeldData()
    }
    const refuseWithoutSlot = (hasSlot: boolean) => {
      if (hasSlot) return false
      // `shedAfter` is only for clients that still wait.
      if (this.#held === undefined) this.#slot?.acquire(work)
      else this.socket.destroy()
      return true
    }
    this.socket.isSilent = false
    this.#held = { bytes, since: performance.now() }
    const work: Work = new Work(begin, refuseWithoutSlot)
    this.#work = work
    this.#slot?.acquire(work)
    if (this.#held !== undefined && !this.#isPushBound) {
      this.#isPushBound = true
      bindSocketEvents(this.socket, new AsyncResource('preforkd'))
    }
    return wantsMore
  }

  /** Returns whether the socket wants more. */
  #deliverHeldData(): boolean {
    const held = this.#held
    this.#held = undefined
    return held !== undefined && this.socket.push(held.bytes)
  }
}
