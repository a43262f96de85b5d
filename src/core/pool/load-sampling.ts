/** Samples the load of the kids, but only while the pool may grow or shrink. */

import { isFull, isOutOfDescriptors, type Kid } from '../kids/kid-record.js'
import { mayHaveBacklog, type State } from '../state.js'
import { isDueOrScheduleTurn, poolSnapshot, type Step } from '../step.js'
import {
  countUsefulKids,
  isPoolStalled,
  type KidInterval,
  type LoadReading,
  sumLoad,
} from './load.js'
import { addSlotSample, type SlotInterval, slotSampleMs } from './slot-load.js'

const sampleIntervalMs = 250
/**
 * One for the client and one for a backend, and as many again for the time until a new kid is up.
 * By the time that accept() fails, the app's own connect() fails too.
 */
const descriptorsPerRequest = 4
/** A pool keeps the kids that it could use at any time within this window. */
const peakWindowMs = 20_000
/** The peak of a steady load varies by chance, which must not retire and respawn kids. */
const peakMarginFactor = 1.5
/** Kids that use more than this share of the cores are limited by the CPU. */
const cpuBoundShare = 0.75

function nextSampleAt({ pool, settings }: State): number {
  return pool.load.sampledAt + (settings.stopsAtFullCores ? slotSampleMs : sampleIntervalMs)
}

/** Whether a decision may rely on the latest sample. */
export function hasRecentSample({ state, now }: Step): boolean {
  return now < nextSampleAt(state)
}

/** Requests a sample unless the latest is recent. */
export function refreshLoadSample({ state, now, effects }: Step): void {
  if (now >= nextSampleAt(state) && !effects.some(({ type }) => type === 'measureLoad'))
    effects.push({ type: 'measureLoad' })
}

/** Requests the next sample, or schedules the turn in which it is due. */
export function keepSamplingLoad(step: Step): void {
  if (isDueOrScheduleTurn(step, nextSampleAt(step.state))) refreshLoadSample(step)
}

/** Turns a reading into a sample, by comparing it with the previous one. */
export function onLoadReading(
  step: Step,
  { cores, descriptorLimit, timesByKid }: LoadReading,
): void {
  const { state, now } = step
  const { load } = state.pool
  const upKids = [...state.kids.values()].filter(({ stage }) => stage === 'up')
  const intervals = upKids.flatMap((kid): KidInterval[] => {
    const after = timesByKid.get(kid.number)
    if (after === undefined) return []
    const before = load.timesByKid.get(kid.number) ?? after
    const unresponsiveMs = unresponsiveForMs(kid, now)
    const isShortOfDescriptors =
      isOutOfDescriptors(kid) || kid.held * descriptorsPerRequest >= descriptorLimit
    return [{ before, after, unresponsiveMs, isShortOfDescriptors }]
  })
  const sum = sumLoad(intervals, Math.max(1, now - load.sampledAt))
  const slotIntervals = upKids.flatMap(({ number, unsampledSlotMs: heldMs }): SlotInterval[] => {
    const [before, after] = [load.timesByKid.get(number), timesByKid.get(number)]
    if (before === undefined || after === undefined || heldMs === 0) return []
    return [{ heldMs, computingMs: after.computingMs - before.computingMs }]
  })
  for (const kid of upKids) kid.unsampledSlotMs = 0
  load.slotHistory = addSlotSample(load.slotHistory, slotIntervals)
  load.cores = cores
  load.sampledAt = now
  load.timesByKid = timesByKid
  load.latest = intervals.length === 0 && upKids.length > 0 ? undefined : sum
  load.usefulSizes = load.usefulSizes.filter(({ at }) => at > now - peakWindowMs)
  // Without a recent reading to compare with, nothing speaks for another size.
  const size =
    load.usefulSizes.length === 0
      ? poolSnapshot(step).memberCounts.stayingCount
      : countUsefulKids(sum, cores, mayHaveBacklog(state), isPoolStalled(intervals))
  load.usefulSizes.push({ at: now, size })
}

function unresponsiveForMs({ order, ping, inspectedAt, lastStatusAt }: Kid, now: number): number {
  const askedAt = Math.min(order?.timeoutStartedAt ?? now, ping?.sentAt ?? now, inspectedAt ?? now)
  return now - Math.max(askedAt, lastStatusAt)
}

/** How many kids a pool may have beyond those that its load can use, which include one spare. */
export function countExtraSpares({ settings }: State): number {
  return Math.max(0, settings.minSpare - 1)
}

/**
 * Whether a recent sample shows that one more kid would help a pool of `size`. It is assumed to if
 * the load cannot be read.
 */
export function wouldAnotherKidHelp(step: Step, size: number): boolean {
  const { latest, usefulSizes } = step.state.pool.load
  if (!hasRecentSample(step)) return false
  // The first sample only repeats the pool's size, which has the spares already.
  const spareCount = usefulSizes.length < 2 ? 0 : countExtraSpares(step.state)
  return latest === undefined || size < (usefulSizes.at(-1)?.size ?? 0) + spareCount
}

/** Whether a recent sample shows that all kids are full of requests that wait for I/O. */
export function areKidsFullOfWaitingRequests(step: Step): boolean {
  const { kids, pool } = step.state
  const { latest, usefulSizes, cores } = pool.load
  // The first sample has nothing to compare with.
  if (!hasRecentSample(step) || latest === undefined || usefulSizes.length < 2) return false
  if (latest.computing + latest.blocking > cpuBoundShare * cores) return false
  return [...kids.values()].every((kid) => kid.stage === 'up' && isFull(kid))
}

/** The size below which the recent load forbids shrinking; undefined if the load is unknown. */
export function minSizeForLoad(state: State): number | undefined {
  const { load } = state.pool
  const spareCount = state.settings.growsWithLoad ? countExtraSpares(state) : 0
  const peakSize = Math.max(...load.usefulSizes.map(({ size }) => size))
  return load.latest && Math.floor(peakMarginFactor * peakSize) + spareCount
}
