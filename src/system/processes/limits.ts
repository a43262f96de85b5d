/** Compares the limit of open descriptors with what the options may need. Used once, when the server starts. */

import { SystemError } from '../../errors.js'
import { binding, orWithout } from '../binding.js'

export const { descriptorLimit } = binding

/*
 * Nothing here raises a limit. When Node.js starts, it sets its soft limit of descriptors to the hard one, and all kids
 * inherit that. (Seen: started under `ulimit -Sn 256`, Node.js and its kids have the hard limit of 20000.) If that is not
 * enough, only the user who starts preforkd can raise it.
 */

/**
 * Descriptors that a kid costs the parent: its two pipes, those of its standard output and error, and its handle. With an
 * access log there is one pipe more, with messages there are two.
 */
const perKidAtLeast = 6

/** Descriptors of the parent itself: 20 of Node.js, the log, the pid file, and 6 while it spawns a kid. */
const ofParent = 40

/** Descriptors of a kid itself: 16 of Node.js, 0 to 2, its two pipes, and a few for files that the handler loads. */
const ofKid = 32

/** With fewer descriptors, a server of one kid does not come up, or `preforkd ctl` gets no answer (measured). */
const least = { server: 36, ctl: 21 } as const

/** Refuses what would fail somewhere on the way, with words that do not help. @throws SystemError */
export function refuseTooFewDescriptors(what: keyof typeof least): void {
  const limit = orWithout(descriptorLimit, Number.POSITIVE_INFINITY)
  if (limit >= least[what]) return
  throw new SystemError(
    `starting ${what === 'server' ? 'a server' : 'preforkd ctl'}`,
    'EMFILE',
    `this process may open only ${limit} files, but needs at least ${least[what]}; raise the limit with ulimit -n, or LimitNOFILE= in systemd`,
  )
}

/** The options that decide how many descriptors are needed. */
export interface Demand {
  readonly maxKids: number
  readonly slots: number
  readonly listen: readonly unknown[]
  readonly accessLog?: string | undefined
  readonly watch?: readonly string[] | undefined
  readonly messages?: 'on' | 'off'
}

/** A warning for the start of the server if the pool may run out of descriptors; undefined if it will not. */
export function descriptorsWarning(
  { maxKids, slots, listen, accessLog, watch, messages }: Demand,
  limit = descriptorLimit(),
): string | undefined {
  const pipes = [accessLog, watch].filter((given) => given !== undefined).length
  const perKid = perKidAtLeast + pipes + (messages === 'on' ? 2 : 0)
  const remedy = 'raise it (ulimit -n, or LimitNOFILE= in systemd)'
  const forKids = ofParent + listen.length + perKid * maxKids
  if (forKids > limit) {
    return `maxKids (${maxKids}) needs ${forKids} descriptors in the parent, ${perKid} for each kid, but the limit is ${limit}: ${remedy} or lower maxKids`
  }
  const forSlots = ofKid + listen.length + slots
  if (forSlots > limit) {
    return `slots (${slots}) needs ${forSlots} descriptors in each kid, but the limit is ${limit}: ${remedy} or lower slots`
  }
  return undefined
}

/** The part of the limit that is left to the app: files, connections to databases. */
const forApp = 0.25

/** For how many connections a kid has descriptors. */
export function connectionsThatFit(listeners: number, limit = descriptorLimit()): number {
  return Math.max(1, Math.floor(limit * (1 - forApp)) - ofKid - listeners)
}

/** How many connections a kid may park: `maxParked`, or fewer if there are not enough descriptors. */
export function parkedThatFit(
  maxParked: number,
  { slots, listeners }: { slots: number; listeners: number },
  limit = descriptorLimit(),
): number {
  return Math.max(1, Math.min(maxParked, connectionsThatFit(listeners, limit) - slots))
}
