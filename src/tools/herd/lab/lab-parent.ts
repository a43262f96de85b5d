/**
 * The lab's parent process for the `command` and `queue` strategies. It polls the listener only
 * while a kid is idle, and orders idle kids to accept.
 */

import { poll, read, write } from '../../../system/descriptors.js'
import { errnoName } from '../../../system/errno.js'
import { queueDepth } from '../system/loopback.js'
import { answer, kidOf, parentFds, saidBy } from './lab-protocol.js'

const strategy = process.argv[2]
const { listener, statuses, firstCommand } = parentFds
const order = Buffer.alloc(1)
const buffer = Buffer.alloc(256)

/** The idle kids, longest idle first. */
const idle: number[] = []
/** The number of orders that have no reply yet. */
let out = 0

const both = Int32Array.of(statuses, listener)
const onlyStatuses = Int32Array.of(statuses)

function check(result: number, call: string): number {
  if (result < 0) throw new Error(`${call} failed with ${errnoName(result)}`)
  return result
}

function hear(): void {
  const bytes = check(read(statuses, buffer), 'reading statuses')
  // EOF: all kids have exited, so the lab is shutting down.
  if (bytes === 0) process.exit(0)
  for (let i = 0; i < bytes; i++) {
    const byte = buffer[i] as number
    const said = saidBy(byte)
    if (said !== answer.idle) out--
    // A kid that found no connection is idle at once. One that accepted sends `idle` when it is
    // done.
    if (said !== answer.accepted) idle.push(kidOf(byte))
  }
}

for (;;) {
  const ready = check(poll(idle.length > 0 ? both : onlyStatuses, -1), 'poll')
  if ((ready & 1) !== 0) hear()
  if ((ready & 2) === 0) continue
  const waiting = strategy === 'queue' ? check(queueDepth(listener), 'TCP_INFO') : 1
  const count = Math.min(Math.max(waiting, 1), idle.length)
  for (let i = 0; i < count; i++) {
    check(write(firstCommand + (idle.shift() as number), order), 'writing an order')
    out++
  }
  while (out > 0) hear()
}
