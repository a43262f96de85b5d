/** Enforces connectionTimeout, firstByteTimeout and shedAfter for one connection. */

import { type AbandonedWork, stopGraceMs } from '../abandoned-work.js'
import type { ServedConnection, Work } from '../contract.js'
import type { KidIo } from './kid-io.js'
import type { KidStartupInfo } from './startup-info.js'

/**
 * With one slot, the parent kills the kid right at the timeout. So abandoned work releases its slot
 * after this share of it.
 */
const killDeadlineShare = 0.9

type Settings = KidStartupInfo['settings']

/** The part of a connection that its timeouts use. */
interface Connection {
  readonly fd: number | undefined
  readonly isOpen: boolean
  readonly servedConnection: ServedConnection | undefined
  readonly lastWork: Work | undefined
  release(work: Work): void
  markCut(): void
}

/** If not, a connection needs no `ConnectionTimeouts`. */
export function hasConnectionTimeouts(settings: Settings): boolean {
  const { connectionTimeout, firstByteTimeout, shedAfter, killedAfter } = settings
  return (connectionTimeout ?? firstByteTimeout ?? shedAfter ?? killedAfter) !== undefined
}

export class ConnectionTimeouts {
  readonly #connection: Connection
  readonly #io: KidIo
  readonly #settings: Settings
  #initialWorkTimer: object | undefined
  #firstByteTimer: object | undefined
  /** When the app must stop working if the client has disconnected. */
  #appDeadline = Number.POSITIVE_INFINITY
  #abandonedWork: AbandonedWork | undefined

  constructor(connection: Connection, io: KidIo, settings: Settings) {
    this.#connection = connection
    this.#io = io
    this.#settings = settings
  }

  start(hasInitialWork: boolean): void {
    const { connectionTimeout, firstByteTimeout } = this.#settings
    this.#resetAppDeadline()
    if (connectionTimeout !== undefined && hasInitialWork)
      this.#initialWorkTimer = this.#io.setTimeout(() => this.#cutOff(), connectionTimeout)
    if (firstByteTimeout !== undefined && this.#connection.servedConnection?.socket !== undefined)
      this.#firstByteTimer = this.#io.setTimeout(() => this.#cutOffIfSilent(), firstByteTimeout)
  }

  /** The parent sheds connections in the backlog after the same time. */
  onWorkQueued(work: Work): void {
    const { shedAfter } = this.#settings
    if (shedAfter === undefined) return
    const shed = () => {
      this.#connection.release(work)
      work.refuse(false)
    }
    work.timer = this.#io.setTimeout(shed, shedAfter).unref()
  }

  onWorkStart(work: Work): void {
    this.#io.clearTimeout(work.timer)
    this.#resetAppDeadline()
  }

  /** Work that finishes synchronously needs no timer. */
  onAsyncWork(work: Work): void {
    const { connectionTimeout } = this.#settings
    if (connectionTimeout === undefined) return
    work.timer = this.#io.setTimeout(() => this.#cutOff(work), connectionTimeout)
  }

  /** Without `work`, the connection's initial work has ended. */
  onWorkEnd(work: Work | undefined): void {
    this.#io.clearTimeout(work === undefined ? this.#initialWorkTimer : work.timer)
  }

  /** Limits the work that the app continues after its client has disconnected. */
  onAbandoned(work: AbandonedWork): void {
    this.#abandonedWork = work
    if (Number.isFinite(this.#appDeadline))
      work.endWithin(Math.max(0, this.#appDeadline - this.#io.now()))
  }

  stop(): void {
    this.#io.clearTimeout(this.#firstByteTimer)
    this.#io.clearTimeout(this.#initialWorkTimer)
    this.#io.clearTimeout(this.#connection.lastWork?.timer)
    this.#abandonedWork = undefined
  }

  #resetAppDeadline(): void {
    const { killedAfter } = this.#settings
    if (killedAfter !== undefined)
      this.#appDeadline = this.#io.now() + killedAfter * killDeadlineShare
  }

  /** With `work`, sends the client an error first if that is still possible. */
  #cutOff(work?: Work): void {
    const connection = this.#connection
    if (!connection.isOpen) return
    // The client has already disconnected.
    if (this.#abandonedWork !== undefined) {
      this.#abandonedWork.endWithin(stopGraceMs)
      return
    }
    this.#appDeadline = Math.min(this.#appDeadline, this.#io.now() + stopGraceMs)
    connection.markCut()
    if (work?.refuse(true) !== true) connection.servedConnection?.destroy()
  }

  #cutOffIfSilent(): void {
    const { fd, servedConnection } = this.#connection
    // Use the current socket: with TLS it has been replaced by one that counts only decrypted
    // bytes.
    const socket = servedConnection?.socket
    if (socket === undefined || socket.bytesRead > 0 || socket.destroyed) return
    // If the event loop was blocked, bytes may have arrived unread.
    if (fd === undefined || !this.#io.isReadable(fd)) this.#cutOff()
  }
}
