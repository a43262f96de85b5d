/** Compares the open file limit with the number of descriptors that the options may need. */

import { SystemError } from '../../common/errors.js'
import { binding, withAddonFallback } from '../binding.js'

export const { descriptorLimit } = binding

/*
 * Nothing here raises the limit. Node.js raises its soft limit to the hard one at startup, and kids
 * inherit that. (Under `ulimit -Sn 256`, parent and kids had the hard limit of 20000.) Only the
 * user who starts preforkd can raise it further.
 */

/**
 * The parent's descriptors per kid: command, status and notification pipes, stdout, stderr, the
 * scoreboard and the pidfd. An access log adds one, and messages add two.
 */
const minDescriptorsPerKid = 7

/** The parent's own descriptors: 20 for Node.js, the log, the pid file, and 6 during a spawn. */
const parentOwnDescriptors = 40

/**
 * A kid's own descriptors: 16 for Node.js, stdio, its pipes, and a few for loading the handler.
 */
const kidOwnDescriptors = 32

/**
 * Measured: with fewer descriptors, a one-kid server does not start, or `preforkd ctl` gets no
 * response. Where Node.js uses io_uring, as 22 and later do, it needs up to three more.
 */
const minDescriptors = { server: 38, ctl: 21 } as const

/**
 * Fails early, instead of later with an obscure error.
 * @throws SystemError
 */
export function assertEnoughDescriptors(purpose: keyof typeof minDescriptors): void {
  const limit = withAddonFallback(descriptorLimit, Number.POSITIVE_INFINITY)
  if (limit >= minDescriptors[purpose]) return
  throw new SystemError(
    `starting ${purpose === 'server' ? 'a server' : 'preforkd ctl'}`,
    'EMFILE',
    `this process may open only ${limit} files, but needs at least ${minDescriptors[purpose]}; raise the limit with ulimit -n, or LimitNOFILE= in systemd`,
  )
}

/** The options that determine how many descriptors are needed. */
interface DescriptorDemand {
  readonly maxKids: number
  readonly slots: number
  readonly listen: readonly unknown[]
  readonly accessLog?: string | undefined
  readonly messages?: 'on' | 'off'
}

/** A startup warning if the pool may run out of descriptors; otherwise undefined. */
export function descriptorsWarning(
  { maxKids, slots, listen, accessLog, messages }: DescriptorDemand,
  limit = descriptorLimit(),
): string | undefined {
  const perKid =
    minDescriptorsPerKid + (accessLog === undefined ? 0 : 1) + (messages === 'on' ? 2 : 0)
  const remedy = 'raise it (ulimit -n, or LimitNOFILE= in systemd)'
  const neededByParent = parentOwnDescriptors + listen.length + perKid * maxKids
  if (neededByParent > limit) {
    return `maxKids (${maxKids}) needs ${neededByParent} descriptors in the parent, ${perKid} for each kid, but the limit is ${limit}: ${remedy} or lower maxKids`
  }
  const neededByKid = kidOwnDescriptors + listen.length + slots
  if (neededByKid > limit) {
    return `slots (${slots}) needs ${neededByKid} descriptors in each kid, but the limit is ${limit}: ${remedy} or lower slots`
  }
  return undefined
}

/** The share of the limit that is reserved for the app's files and database connections. */
const appDescriptorShare = 0.25

/** How many connections fit within a kid's descriptor limit. */
export function maxConnectionsPerKid(listeners: number, limit = descriptorLimit()): number {
  return Math.max(1, Math.floor(limit * (1 - appDescriptorShare)) - kidOwnDescriptors - listeners)
}

/**
 * How many connections a kid may park: `maxParked`, or fewer if there are not enough descriptors.
 */
export function maxParkedPerKid(
  maxParked: number,
  { slots, listeners }: { slots: number; listeners: number },
  limit = descriptorLimit(),
): number {
  return Math.max(1, Math.min(maxParked, maxConnectionsPerKid(listeners, limit) - slots))
}
