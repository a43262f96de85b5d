/**
 * Calls back when a descriptor becomes readable. Used for listeners and for the pipes between
 * parent and kids.
 */

import { binding, type WatchHandle } from './binding.js'
import { orThrow } from './errno.js'

/**
 * Called in every event loop turn in which the descriptor is readable (a pending connection, data
 * or EOF), until the watch is stopped. `status` is 0 or a negated errno. An errno, such as -EBADF
 * for a poll error, stops the watch.
 */
export type OnReadable = (status: number) => void

/**
 * A level-triggered watch, initially stopped. A started watch keeps the process alive unless it is
 * unref'd.
 *
 * Close the watch before its descriptor. If other processes keep the file open, epoll would keep
 * its entry; and a watch that is closed late removes the entry of whichever file has that number by
 * then. Use one watch per descriptor, because closing a second one removes the first one's entry.
 */
export class Watch {
  readonly fd: number
  /** undefined once the watch is closed. */
  #handle: WatchHandle | undefined
  #started = false

  /**
   * Makes the descriptor non-blocking. An exception in `onReadable` is uncaught.
   * @throws SystemError: EEXIST if a Node.js stream is already reading it, EPERM for a regular
   * file, EBADF
   */
  constructor(fd: number, onReadable: OnReadable) {
    this.fd = fd
    this.#handle = orThrow(
      binding.watchOpen(fd, (status) => {
        if (status < 0) this.#started = false
        onReadable(status)
      }),
      'watching a descriptor',
      `descriptor ${fd}`,
    )
  }

  get started(): boolean {
    return this.#started
  }

  /**
   * Does nothing if the watch is already started or closed.
   * @throws SystemError: EEXIST if the descriptor has another watch
   */
  start(): void {
    if (this.#started || this.#handle === undefined) return
    orThrow(binding.watchStart(this.#handle), 'starting a watch', `descriptor ${this.fd}`)
    this.#started = true
  }

  /** No callback runs after this. Does nothing if the watch is already stopped or closed. */
  stop(): void {
    if (!this.#started || this.#handle === undefined) return
    this.#started = false
    binding.watchStop(this.#handle)
  }

  /** Releases the watch. The descriptor stays open and belongs to the caller. Idempotent. */
  close(): void {
    if (this.#handle === undefined) return
    binding.watchClose(this.#handle)
    this.#handle = undefined
    this.#started = false
  }

  /** Lets the process exit while the watch is started. */
  unref(): this {
    if (this.#handle !== undefined) binding.watchUnref(this.#handle)
    return this
  }

  /** Undoes `unref`. */
  ref(): this {
    if (this.#handle !== undefined) binding.watchRef(this.#handle)
    return this
  }
}
