/**
 * The lab's parent process for the `command` and `queue` strategies. It polls the listener only
 * while a kid is idle, and orders idle kids to accept.
 */

import { poll, read, write } from '../../../system/descriptors.js'
import { errnoName } from '../../../system/errno.js'
import { queueDepth } from '../system/loopback.js'
import { kidNumberOf, parentFds, statusCodeOf, statusCodes } from './lab-protocol.js'

const strategy = process.argv[2]
const { listener, statuses, firstCommand } = parentFds
const orderBuffer = Buffer.alloc(1)
const statusBuffer = Buffer.alloc(256)

/** The idle kids, longest idle first. */
const idleKids: number[] = []
/** The number of orders that have no reply yet. */
let openOrders = 0

const statusAndListenerPollFds = Int32Array.of(statuses, listener)
const statusPollFds = Int32Array.of(statuses)

function checkResult(result: number, call: string): number {
  if (result < 0) throw new Error(`${call} failed with ${errnoName(result)}`)
  return result
}

function readStatuses(): void {
  const bytes = checkResult(read(statuses, statusBuffer), 'reading statuses')
  // EOF: all kids have exited, so the lab is shutting down.
  if (bytes === 0) process.exit(0)
  for (let i = 0; i < bytes; i++) {
    const byte = statusBuffer[i] as number
    const status = statusCodeOf(byte)
    if (status !== statusCodes.idle) openOrders--
    // A kid that found no connection is idle at once. One that accepted sends `idle` when it is
    // done.
    if (status !== statusCodes.accepted) idleKids.push(kidNumberOf(byte))
  }
}

for (;;) {
  const readyCount = checkResult(
    poll(idleKids.length > 0 ? statusAndListenerPollFds : statusPollFds, -1),
    'poll',
  )
  if ((readyCount & 1) !== 0) readStatuses()
  if ((readyCount & 2) === 0) continue
  const waitingCount = strategy === 'queue' ? checkResult(queueDepth(listener), 'TCP_INFO') : 1
  const count = Math.min(Math.max(waitingCount, 1), idleKids.length)
  for (let i = 0; i < count; i++) {
    checkResult(write(firstCommand + (idleKids.shift() as number), orderBuffer), 'writing an order')
    openOrders++
  }
  while (openOrders > 0) readStatuses()
}
