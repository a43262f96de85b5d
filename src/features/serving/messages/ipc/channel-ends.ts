/** Creates a channel's input and output streams from streams, descriptors, or one duplex socket. */

import { Socket } from 'node:net'
import type { Duplex, Readable, Writable } from 'node:stream'

/**
 * One end of a pipe or socket: a stream, or a descriptor that the channel then owns. Null and
 * undefined throw; they are in the type only because `ChildProcess.stdio` includes them.
 */
export type ChannelEnd = number | Readable | Writable | null | undefined

/** Where a channel reads and writes: two ends, or one socket for both directions. */
export type ChannelEnds = number | Duplex | { readonly in: ChannelEnd; readonly out: ChannelEnd }

/** @throws TypeError if an end is missing, or if a descriptor is neither a pipe nor a socket */
export function openEnds(ends: ChannelEnds): { in: Readable; out: Writable } {
  if (typeof ends === 'number') ends = new Socket({ fd: ends })
  if (!('in' in ends)) return { in: ends, out: ends }
  return { in: openEnd(ends.in, 'in') as Readable, out: openEnd(ends.out, 'out') as Writable }
}

function openEnd(end: ChannelEnd, name: 'in' | 'out'): Readable | Writable {
  if (end === null || end === undefined) throw new TypeError(`there is no stream for ${name}`)
  if (typeof end !== 'number') return end
  return new Socket({ fd: end, readable: name === 'in', writable: name === 'out' })
}
