/**
 * A connection of an app that calls `listen()` itself. It releases its slot while it is idle.
 */

import { canPark } from '../../../../kid/runtime/close-reason.js'
import { type ConnectionEvents, type Slot, Work } from '../../../../kid/runtime/contract.js'
import { isIdleConnection } from '../../../../kid/runtime/loop/idle-connections.js'
import { readTcpIdleTimes } from '../../../../system/tcp-info.js'
import { SocketConnection } from '../../handlers/sockets/socket-connection.js'

/*
 * Clients of message brokers and similar servers are often idle for minutes, and 450 of them would
 * fill a kid with 400 slots. So an idle connection is parked, like an HTTP connection between
 * requests. The next data from its client waits for a slot.
 */
export class AppConnection extends SocketConnection {
  /** Called once, when the connection has closed. */
  onClosed: (() => void) | undefined
  /** Set if the connection may be parked. */
  #slot: Slot | undefined
  /**
   * The work for data received after an idle period; undefined until the connection is first
   * resumed.
   */
  #work: Work | undefined

  get isSilent(): boolean {
    return this.socket.isSilent
  }

  override start(events: ConnectionEvents): void {
    super.start({
      complete: () => events.complete(),
      clientGone: () => events.clientGone(),
      closed: () => {
        this.onClosed?.()
        this.onClosed = undefined
        events.closed()
      },
    })
  }

  /** Lets the connection release its slot while it is idle. */
  allowParking(slot: Slot): void {
    this.#slot = slot
  }

  override onTick(): void {
    super.onTick()
    const { socket } = this
    // If the app reads through a wrapper, such as a TLS socket, the next bytes would bypass
    // `push` and never resume the connection.
    if (this.#slot === undefined || socket.isSilent || socket.destroyed || !socket.isRead) return
    if (!canPark(this.#slot) || socket.writableLength > 0) return
    if (!isIdleConnection(readTcpIdleTimes(socket.fd), false)) return
    socket.isSilent = true
    this.#slot.release(this.#work)
  }

  onDataAfterIdle(bytes: unknown): boolean {
    let wantsMore = false
    const begin = () => {
      wantsMore = this.socket.push(bytes)
    }
    const refuseWithoutSlot = (hasSlot: boolean) => {
      if (!hasSlot) this.socket.destroy()
      return !hasSlot
    }
    this.socket.isSilent = false
    this.#work = new Work(begin, refuseWithoutSlot)
    this.#slot?.acquire(this.#work)
    return wantsMore
  }
}
