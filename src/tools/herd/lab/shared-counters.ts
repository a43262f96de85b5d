/**
 * Counters in memory that the kids share with the lab. Incrementing one needs no system call, and
 * the lab can read them at any time.
 */

import { closeSync, ftruncateSync, openSync } from 'node:fs'
import { close } from '../../../system/descriptors.js'
import { fdPathOf } from '../../../system/processes/proc.js'
import { MAX_LAB_KIDS } from '../load-shapes.js'
import { createMemfd, mapShared } from './syscalls.js'

/** Each slot fills a cache line, to avoid false sharing between kids. */
const cellsPerSlot = 64 / Int32Array.BYTES_PER_ELEMENT

/**
 * The offset of each counter within a slot. Kid N uses slot N + 1; slot 0 is for the whole herd.
 */
export const counterOffsets = {
  pid: 0,
  ready: 1,
  accepted: 2,
  empty: 3,
  waits: 4,
  /** Only in slot 0: the number of kid slots claimed so far. */
  claimed: 0,
} as const

const sizeBytes = (MAX_LAB_KIDS + 1) * cellsPerSlot * Int32Array.BYTES_PER_ELEMENT

/** One process's view of the shared counters. */
export class SharedCounters {
  /** The raw array, for hot loops that increment in place. */
  readonly cells: Int32Array

  constructor(fd: number) {
    this.cells = new Int32Array(mapShared(fd, sizeBytes))
  }

  /** The index at which a kid's slot starts. Kids are numbered from 0. */
  slotOffset(kid: number): number {
    return (kid + 1) * cellsPerSlot
  }

  get(kid: number, counter: keyof typeof counterOffsets): number {
    return this.cells[this.slotOffset(kid) + counterOffsets[counter]] as number
  }

  /** The sum of a counter over the first `kids` kids. */
  total(kids: number, counter: keyof typeof counterOffsets): number {
    let total = 0
    for (let kid = 0; kid < kids; kid++) total += this.get(kid, counter)
    return total
  }

  /**
   * Claims the next free kid number, for a kid that was not assigned one. Returns the last number
   * if none is left.
   */
  claimKidNumber(): number {
    return Math.min(Atomics.add(this.cells, counterOffsets.claimed, 1), MAX_LAB_KIDS - 1)
  }

  /** Records this process's pid in the kid's slot and marks it as ready. */
  markReady(kid: number): void {
    const start = this.slotOffset(kid)
    this.cells[start + counterOffsets.pid] = process.pid
    Atomics.store(this.cells, start + counterOffsets.ready, 1)
  }
}

/** The shared memory of a new herd, as seen by the process that owns it. */
interface OwnedCounters {
  readonly sharedCounters: SharedCounters
  /** The /proc path by which kids open the memory. Valid until `close`. */
  readonly path: string
  close(): void
}

/**
 * Creates the shared memory.
 * @throws SystemError (EMFILE, or ENOTSUP on systems other than Linux)
 */
export function createCounters(): OwnedCounters {
  const fd = createMemfd()
  try {
    ftruncateSync(fd, sizeBytes)
    const sharedCounters = new SharedCounters(fd)
    return { sharedCounters, path: fdPathOf(process.pid, fd), close: () => close(fd) }
  } catch (error) {
    close(fd)
    throw error
  }
}

/** Maps the shared memory that another process has created. */
export function openCounters(path: string): SharedCounters {
  const fd = openSync(path, 'r+')
  try {
    return new SharedCounters(fd)
  } finally {
    closeSync(fd)
  }
}
