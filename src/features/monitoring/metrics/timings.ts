/**
 * Measures a server's latencies for the metrics. It observes each event before the core handles it.
 */

import type { Event } from '../../../core/events.js'
import { hasBeenUp } from '../../../core/kids/ending.js'
import type { KidView, ListenerView, StateView } from '../../../core/state-view.js'
import type { StepObserver } from '../../../parent/loop/features.js'
import type { StatusSource } from '../../../parent/reporting/feature-stats.js'
import type { Metric } from '../../../parent/reporting/metric-rows.js'
import { PARKED_SEQ } from '../../../protocol/limits.js'
import { Histogram } from './histogram.js'

export class LatencyHistograms implements StepObserver, StatusSource {
  /** The time from an order to its answer. */
  readonly orderReplyTimes = new Histogram()
  /**
   * The time from accept to close. If a connection is parked in between, each period in a slot
   * counts separately.
   */
  readonly connectionDurations = new Histogram()
  /** The time spent in the backlog; known only for TCP on Linux. */
  readonly backlogWaitTimes = new Histogram()
  /** The time from a kid's spawn until it is up. */
  readonly kidStartTimes = new Histogram()
  /** The time that requests on keep-alive connections waited in their kid for a slot. */
  readonly #requestWaitTimes = new Histogram()
  /** Each kid's waiting requests, and how many have started since its queue was last empty. */
  readonly #requestQueueByKid = new WeakMap<
    KidView,
    { readonly queue: QueueWaitEstimator; startedCount: number }
  >()
  readonly #listenerQueues: QueueWaitEstimator[] = []

  metrics(): Metric[] {
    // biome-ignore format: one per line
    return [
      ['histogram', 'order_answer_seconds', 'Time from an accept order to its answer.', this.orderReplyTimes],
      ['histogram', 'connection_duration_seconds', 'How long connections held a slot.', this.connectionDurations],
      ['histogram', 'queue_wait_seconds', 'Time that connections waited for a kid (lower bound).', this.backlogWaitTimes],
      ['histogram', 'kid_start_seconds', 'Time from spawning a kid until it was up.', this.kidStartTimes],
    ]
  }

  /** The combined histogram of the waiting times of connections and requests. */
  combinedWaitHistogram(): number[] {
    return Array.from(
      this.backlogWaitTimes.counts,
      (count, bucket) => count + (this.#requestWaitTimes.counts[bucket] ?? 0),
    )
  }

  /** A kid's status has not been validated yet, so each case checks it against the state. */
  beforeStep(state: StateView, event: Event, now: number): void {
    if (event.type === 'turn') {
      for (const listener of state.listeners) {
        const depth = event.backlogLengths[listener.number] ?? 0
        if (depth > 0)
          this.#waitEstimatorFor(listener)?.recordArrivals(listener.dequeuedCount + depth, now)
      }
      return
    }
    // A reopened listener counts from zero again.
    if (event.type === 'opened') delete this.#listenerQueues[event.listener]
    if (event.type !== 'status') return
    const { status } = event
    const kid = state.kids.get(event.kid)
    if (kid === undefined) return
    switch (status.type) {
      case 'idle':
        if (!hasBeenUp(kid)) this.kidStartTimes.add(now - kid.since)
        return
      case 'accepted':
      case 'failed': {
        const { order } = kid
        if (order === undefined || order.seq !== status.seq || status.count > order.count) return
        this.orderReplyTimes.add(now - order.timeoutStartedAt)
        const listener = state.listeners[order.listener]
        if (listener !== undefined) {
          this.#waitEstimatorFor(listener)?.recordAccepted(
            status.count,
            listener.dequeuedCount,
            now,
          )
        }
        return
      }
      case 'waiting': {
        if (status.count === 0) {
          this.#requestQueueByKid.delete(kid)
          return
        }
        const waitingRequests = this.#requestQueueByKid.get(kid) ?? {
          queue: new QueueWaitEstimator(this.#requestWaitTimes),
          startedCount: 0,
        }
        this.#requestQueueByKid.set(kid, waitingRequests)
        waitingRequests.queue.recordArrivals(waitingRequests.startedCount + status.count, now)
        return
      }
      case 'resume': {
        // Most requests find a free slot.
        const waitingRequests = kid.waiting > 0 ? this.#requestQueueByKid.get(kid) : undefined
        if (waitingRequests === undefined || status.count > kid.parked) return
        waitingRequests.queue.recordAccepted(status.count, waitingRequests.startedCount, now)
        waitingRequests.startedCount += status.count
        return
      }
      case 'done':
      case 'cut':
      case 'park':
      case 'detach': {
        if (status.seq === PARKED_SEQ || status.count > kid.held) return
        const hold = kid.activeBatches.find(({ seq }) => seq === status.seq)
        if (hold === undefined) return
        // A record from the journal may be older than the line that started its batch.
        const heldMs = Math.max(0, (event.recordedAt ?? now) - hold.startedAt)
        this.connectionDurations.add(heldMs, status.count)
      }
    }
  }

  /** Returns undefined if the backlog's length is unknown. */
  #waitEstimatorFor({ number, depthKnown }: ListenerView): QueueWaitEstimator | undefined {
    if (depthKnown) this.#listenerQueues[number] ??= new QueueWaitEstimator(this.backlogWaitTimes)
    return this.#listenerQueues[number]
  }
}

/*
 * Estimates how long connections wait in a listener's backlog, from its length over time. One per
 * listener.
 */

/** When the history is full, a new sample replaces the newest one. */
const maxSamples = 256

/*
 * The backlog is FIFO. So the n-th connection had arrived by the first sample at which n
 * connections were accepted or waiting. It arrived some time after the previous sample, so the
 * estimate is slightly too low.
 */
export class QueueWaitEstimator {
  readonly #waitHistogram: Histogram
  /** The time of each sample, and how many connections had arrived by then. */
  readonly #arrivalSamples: { readonly sampledAt: number; readonly arrivedCount: number }[] = []

  constructor(waits: Histogram) {
    this.#waitHistogram = waits
  }

  /** Records that `arrivedCount` connections have arrived in total, accepted or still waiting. */
  recordArrivals(arrivedCount: number, now: number): void {
    if (arrivedCount <= (this.#arrivalSamples.at(-1)?.arrivedCount ?? 0)) return
    if (this.#arrivalSamples.length === maxSamples) this.#arrivalSamples.pop()
    this.#arrivalSamples.push({ sampledAt: now, arrivedCount })
  }

  /** Records the waits of `count` connections that were accepted after `takenCount` others. */
  recordAccepted(count: number, takenCount: number, now: number): void {
    for (let number = takenCount + 1; number <= takenCount + count; number++) {
      while ((this.#arrivalSamples[0]?.arrivedCount ?? number) < number)
        this.#arrivalSamples.shift()
      this.#waitHistogram.add(now - (this.#arrivalSamples[0]?.sampledAt ?? now))
    }
  }
}
