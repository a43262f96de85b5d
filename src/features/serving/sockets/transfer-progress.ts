/**
 * The one definition of a transfer that moves, for every idle timer: the peer has acknowledged
 * output, even output that only the kernel still holds, or the app has consumed input.
 */

import type { Socket } from 'node:net'
import { afterNextPollPhase } from '../../../kid/runtime/handler/after-poll.js'
import { readSendQueue, type SendQueue } from '../../../system/sockets/send-queue.js'

/** What this process has counted on a connection. Only changes of these numbers matter. */
export interface TransferCounts {
  /** Output that the kernel has taken. It stands in for the ACKs that only TCP reports. */
  readonly flushed: number
  /** Input that the app has taken. */
  readonly consumed: number
}

/** The state of a transfer at one moment. */
export interface TransferSample extends TransferCounts {
  /** Undefined at the start, which makes no system call. */
  readonly queue: SendQueue | undefined
}

/**
 * How long before `current` the transfer last moved, or undefined if it has not moved since
 * `previous`. A movement whose time is unknown counts as happening now, so that a wrong guess costs
 * time and no data.
 */
export function msSinceMovement(
  previous: TransferSample,
  { queue, flushed, consumed }: TransferSample,
): number | undefined {
  if (consumed !== previous.consumed) return 0
  if (queue?.position !== previous.queue?.position) return queue?.idleMs ?? 0
  return flushed !== previous.flushed ? 0 : undefined
}

/** Follows one connection. It costs nothing between the calls of `idleMs`. */
export class TransferProgress {
  readonly #fd: number
  readonly #readCounts: () => TransferCounts
  #previous: TransferSample
  #movedAt = Number.NEGATIVE_INFINITY

  constructor(fd: number, readCounts: () => TransferCounts) {
    this.#fd = fd
    this.#readCounts = readCounts
    this.#previous = { ...readCounts(), queue: undefined }
  }

  /**
   * How long the transfer has stood still. Call it when a timer expires, and wait for the rest of
   * the timeout if it is less. The descriptor must still be open.
   */
  idleMs(now: number): number {
    const current = { ...this.#readCounts(), queue: readSendQueue(this.#fd) }
    const ageMs = msSinceMovement(this.#previous, current)
    if (ageMs !== undefined) this.#movedAt = Math.max(this.#movedAt, now - ageMs)
    this.#previous = current
    return now - this.#movedAt
  }

  /** Whether the kernel held output for the peer at the last call of `idleMs`. */
  get isOutputHeld(): boolean {
    return this.#previous.queue?.isHeld === true
  }
}

/** The counters of libuv's stream. A TLS socket's handle has that stream as its `_parent`. */
interface StreamHandle {
  readonly _parent?: StreamHandle
  readonly bytesWritten?: number
  readonly writeQueueSize?: number
}

function streamHandleOf(socket: Socket): StreamHandle {
  const handle = (socket as { _handle?: StreamHandle | null })._handle
  return handle?._parent ?? handle ?? {}
}

/** Includes the output of a TLS socket with which the app has wrapped this one. */
export function hasBufferedOutput(socket: Socket): boolean {
  const { writeQueueSize = 0 } = streamHandleOf(socket)
  return !socket.destroyed && socket.writableLength + writeQueueSize > 0
}

/** Follows a socket. Input that is being discarded (`mayDrop`) does not count as consumed. */
export function trackSocketProgress(
  fd: number,
  socket: Socket & { readonly mayDrop?: number | undefined },
  { countsInput = true } = {},
): TransferProgress {
  return new TransferProgress(fd, () => {
    // `writableLength` does not change until a whole write is done, however large it is.
    const { bytesWritten = 0, writeQueueSize = 0 } = streamHandleOf(socket)
    const isConsuming = countsInput && socket.mayDrop === undefined
    return {
      flushed: bytesWritten - writeQueueSize,
      consumed: isConsuming ? socket.bytesRead - socket.readableLength : 0,
    }
  })
}

/** A timer that `startIdleTimer` has started. */
export interface IdleTimer {
  stop(): void
}

/**
 * Calls `onIdle` once the transfer has stood still for `timeoutMs`. That can take twice as long to
 * notice if the time of its last movement is unknown. Stop the timer when the socket is destroyed.
 */
export function startIdleTimer(
  progress: Pick<TransferProgress, 'idleMs'>,
  timeoutMs: number,
  onIdle: () => void,
): IdleTimer {
  let isStopped = false
  const check = (hasPolled: boolean) => {
    if (isStopped) return
    const remainingMs = timeoutMs - progress.idleMs(performance.now())
    if (remainingMs > 0) timer = setTimeout(check, Math.ceil(remainingMs), false).unref()
    else if (hasPolled) onIdle()
    // After a blocked event loop, timers run before the reads and writes that the peer waits for.
    else afterNextPollPhase(() => check(true))
  }
  let timer = setTimeout(check, timeoutMs, false).unref()
  return {
    stop() {
      isStopped = true
      clearTimeout(timer)
    },
  }
}
