/** Reads a listener's backlog capacity and overflow count, for the status. Linux only. */

import { binding } from '../binding.js'
import type { Listener } from './listeners.js'

/** SO_MEMINFO is nine 32-bit values, of which the last is SK_MEMINFO_DROPS. */
const memory = new Uint32Array(9)
const bytes = new Uint8Array(memory.buffer)

export type Backlog = ReturnType<typeof backlogOf>

/** A listener's backlog capacity and overflow count, for the status. Linux only. Never throws. */
export function backlogOf({ fd, depthKnown }: Listener) {
  const limit = depthKnown ? binding.queueLimit(fd) : -1
  const length = depthKnown ? binding.readOption(fd, 'SO_MEMINFO', bytes) : -1
  return {
    /** The backlog's capacity; undefined if unknown. */
    limit: limit < 0 ? undefined : limit,
    /**
     * Connection attempts that the kernel dropped because the backlog was full or memory was short.
     * A client retries after a second, and may be counted again. Undefined if unknown.
     */
    overflows: length === bytes.length ? memory[8] : undefined,
  }
}
