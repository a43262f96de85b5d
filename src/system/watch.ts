/**
 * Calls back when a descriptor becomes readable. Used for listeners and for the pipes between
 * parent and kids.
 */

import { binding, type WatchHandle } from './binding.js'
import { throwIfErrno } from './errno.js'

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
export class FdWatcher {
  readonly fd: number
  /** undefined once the watch is closed. */
  #handle: WatchHandle | undefined
  #isStarted = false

  /**
   * Makes the descriptor non-blocking. An exception in `onReadable` is uncaught.
   * @throws SystemError: EEXIST if a Node.js stream is already reading it, EPERM for a regular
   * file, EBADF
   */
  constructor(fd: number, onReadable: OnReadable) {
    this.fd = fd
    this.#handle = throwIfErrno(
      binding.watchOpen(fd, (status) => {
        if (status < 0) this.#isStarted = false
        onReadable(status)
      }),
      'watching a descriptor',
      `descriptor ${fd}`,
    )
  }

  get started(): boolean {
    return this.#isStarted
  }

  /**
   * Does nothing if the watch is already started or closed.
   * @throws SystemError: EEXIST if the descriptor has another watch
   */
  start(): void {
    if (this.#isStarted || this.#handle === undefined) return
    throwIfErrno(binding.watchStart(this.#handle), 'starting a watch', `descriptor ${this.fd}`)
    this.#isStarted = true
  }

  /** No callback runs after this. Does nothing if the watch is already stopped or closed. */
  stop(): void {
    if (!this.#isStarted || this.#handle === undefined) return
    this.#isStarted = false
    binding.watchStop(this.#handle)
  }

  /** Releases the watch. The descriptor stays open and belongs to the caller. Idempotent. */
  close(): void {
    if (this.#handle === undefined) return
    binding.watchClose(this.#handle)
    this.#handle = undefined
    this.#isStarted = false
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
