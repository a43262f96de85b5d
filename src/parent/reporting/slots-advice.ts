/** The advice for a full pool whose kids have few slots only because that is the default. */

import { maxSlots } from '../../options/definitions/accepting.js'
import type { Options } from '../../options/registry.js'
import type { ParentView } from '../loop/parent-view.js'

const minSuggestedSlots = 100

type SlotOptions = Pick<Options, 'serves' | 'blocking' | 'policies'>

export interface PoolOccupancy {
  /** The kids whose slot is taken. */
  readonly busyKids: number
  /** The clients that have a slot or wait for one. */
  readonly clients: number
}

/**
 * The power of ten that gives every client a slot. Undefined if `slots` is no remedy: the user has
 * chosen the limit, a blocking handler cannot use more, or clients wait for a kid to start. Pure.
 */
export function suggestSlots(
  { serves, blocking, policies }: SlotOptions,
  { busyKids, clients }: PoolOccupancy,
): number | undefined {
  const hasDefaultSlot = serves.kind === 'handler' && blocking !== 'on' && policies.suggestsSlots
  if (!hasDefaultSlot || busyKids === 0) return undefined
  const neededSlots = Math.max(minSuggestedSlots, clients / busyKids)
  return Math.min(maxSlots, 10 ** Math.ceil(Math.log10(neededSlots)))
}

export function readPoolOccupancy(parent: ParentView): PoolOccupancy {
  const kids = [...parent.state.kids.values()]
  const clientsInKids = kids.map(({ held, waiting, queued }) => held + waiting + queued)
  // The length of a backlog is negative if it is unknown.
  const clientsInBacklogs = parent.backlogLengths().map((length) => Math.max(0, length))
  return {
    busyKids: kids.filter(({ stage, held }) => stage === 'up' && held > 0).length,
    clients: [...clientsInKids, ...clientsInBacklogs].reduce((sum, count) => sum + count, 0),
  }
}

/**
 * The hint for the start of an overload. Nothing has been measured by then, so the hint states its
 * conditions.
 */
export function createSlotsHint(
  options: SlotOptions & Pick<Options, 'maxKids' | 'slots'>,
  parent: ParentView | undefined,
): string | undefined {
  if (options.serves.kind === 'program' && options.slots > 1 && options.policies.suggestsSlots) {
    // Either option alone resets the other's default, so a higher `maxKids` may run fewer programs.
    const { maxKids, slots } = options
    return `by default, a kid runs ${slots} programs at a time: to run more, use both options, as in --kids ${maxKids} --slots ${4 * slots}`
  }
  const slots = parent && suggestSlots(options, readPoolOccupancy(parent))
  if (slots === undefined) return undefined
  return `by default, a kid serves one client at a time: if the handler mostly waits for its client or for I/O, and can serve several at once, use --slots ${slots} (slots: ${slots})`
}
