/** Converts the handover that an earlier release writes in an upgrade to today's format. */

import { fstatSync } from 'node:fs'
import { formatListenAddress } from '../options/listen-address.js'
import { inodeOf } from '../system/descriptors.js'
import type { Listener } from '../system/sockets/listeners.js'
import { describeDescriptor } from '../system/sockets/socket-name.js'

/** The fields that some releases omit. */
interface OptionalHandoverFields {
  readonly version: number
  readonly inodes: readonly string[]
  readonly left: readonly Listener[]
  readonly firstKid: number
  readonly workers: number
}

/**
 * Fills in what the old parent did not write. `firstFd` is the first inherited descriptor.
 * The first release, cd861ca, writes only the list of listeners, and passes no store socket.
 */
export function normalizeHandover(
  written: Partial<OptionalHandoverFields> | Listener[],
  firstFd: number,
): OptionalHandoverFields & { readonly hasStoreSocket: boolean } {
  const fields: Partial<OptionalHandoverFields> = Array.isArray(written)
    ? { left: written }
    : written
  return {
    version: 1,
    left: [],
    firstKid: 1,
    workers: 0,
    ...fields,
    inodes: fields.inodes ?? inferInodes(fields.left ?? [], firstFd),
    hasStoreSocket: fields.inodes !== undefined,
  }
}

/**
 * A handover without inodes is genuine if the descriptors have its addresses, and a pipe for the
 * answer follows them. Otherwise this returns no inodes, which is never valid.
 */
function inferInodes(listeners: readonly Listener[], firstFd: number): string[] {
  const haveAddresses = listeners.every(
    ({ address }, i) => describeDescriptor(firstFd + i) === formatListenAddress(address),
  )
  const answerFd = firstFd + listeners.length
  if (listeners.length === 0 || !haveAddresses || !fstatSync(answerFd, { bigint: true }).isFIFO())
    return []
  return [...listeners.map((_, i) => firstFd + i), answerFd].map(inodeOf)
}

/** Whether the old parent reports its lost log lines. Earlier releases only wait, on a pipe. */
export function sendsLostLineReports(answerFd: number): boolean {
  return fstatSync(answerFd, { bigint: true }).isSocket()
}
