/** Resolves the user's values into policies. Pure. */

import type { Policies } from './policies.js'
import type { OptionName, Options } from './registry.js'
import { type RequestTimeoutName, requestLimits } from './request-limits.js'

/** Setting an option may change only a policy that concerns the option's name. */
export function resolvePolicies(options: Omit<Options, 'policies'>): Policies {
  const { serves, slots, fixed, overload, shedAfter, lateAfter, inspectBrk } = options
  const isSet = (name: OptionName): boolean => options.given.includes(name)
  const isApp = serves.kind === 'app'
  // An `overload` mode that closes connections implies that the slots are meant as a limit.
  const hasNoSlotLimit = isApp && !isSet('slots') && overload === 'graceful'
  // Where clients may be shed, a smaller pool would cost them more than time.
  const mayShed = overload === 'abrupt' || shedAfter !== undefined
  const hasOneSlotHandlers = serves.kind === 'handler' && slots === 1
  return {
    hasNoSlotLimit,
    hasNoDetachedLimit: isApp && !isSet('maxDetached'),
    growsWithLoad: hasNoSlotLimit,
    stopsAtFullCores: hasOneSlotHandlers && !fixed && !mayShed,
    limitsPoolByMemory: !fixed && !isSet('maxKids'),
    spreadsSessions: !isSet('pick'),
    // With `lateAfter: 'never'`, every client waits for the ordered kid's answer.
    killsBlockedKids: isSet('acceptTimeout') || lateAfter === 'never',
    killsAnyHungKid: isSet('hangTimeout'),
    // An app may have a lot to do before it listens, and a paused kid waits for a person.
    limitsStartTime: isSet('readyTimeout') || (!isApp && inspectBrk === undefined),
    retriesPortlessApp: !isSet('retryStart') || options.retryStart === 'on',
    shedsInOutage: !isSet('shedAfter'),
    skipsWritesWithoutProof: isSet('skipGone') && options.skipGone === 'on',
    servesAbandonedRequests: isSet('skipGone') && options.skipGone === 'off',
    waitsFullDrainGrace: isSet('drainGrace'),
    limitsLastJob: isSet('leaveTimeout'),
    overriddenTimeouts: (Object.keys(requestLimits) as RequestTimeoutName[]).filter(isSet),
    rotatesDaemonLog: !isSet('logMaxSize'),
    rotatesDaemonAccessLog: !isSet('accessLogMaxSize'),
    reportsHiddenRecords: !isSet('logLevel'),
    suggestsSlots: !isSet('slots'),
    // `lateAfter` must stay shorter than `acceptTimeout`, which only the two defaults guarantee.
    scalesLateAfter: !isSet('lateAfter') && !isSet('acceptTimeout'),
  }
}
