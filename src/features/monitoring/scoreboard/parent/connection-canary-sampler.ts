/** Counts how the connections of both releases end during a canary, for kids without status codes. */

import type { ReportedEffect } from '../../../../core/events.js'
import type { KidNumber } from '../../../../core/id-types.js'
import { hasBeenUp } from '../../../../core/kids/ending.js'
import { addConnectionCounts, noConnections } from '../../../../core/rollout/connection-evidence.js'
import { isSideBySideCheck } from '../../../../core/rollout/rollout-record.js'
import type { ParentFeature } from '../../../../parent/loop/features.js'
import { withErrorLogging } from '../../../../parent/reporting/error-logging.js'
import type { ServerView } from '../../../../parent/server/server-view.js'
import type { ConnectionRecord } from '../connection-record.js'
import { maxHistoryAgeMs, responseHistoryLength } from '../outcomes.js'

const sampleIntervalMs = 100
/**
 * The core ends a check after 20 connections, which may all fit between two samples. So the first
 * ones of the new release each cause a sample. After this many, the verdict has enough to go on.
 */
const maxPromptSamples = 200

type ReadRecord = (kid: KidNumber) => ConnectionRecord | undefined

/** What has been counted since a canary began. */
function newSampling(generation: number, timer: NodeJS.Timeout) {
  return {
    generation,
    timer,
    lastRecords: new Map<KidNumber, ConnectionRecord>(),
    totals: { candidate: noConnections, old: noConnections },
    baselineFailureRate: 0,
    isCandidateCounting: false,
    promptSamples: 0,
  }
}

export class ConnectionCanarySampler implements ParentFeature {
  readonly #server: ServerView
  readonly #readRecord: ReadRecord
  #sampling: ReturnType<typeof newSampling> | undefined

  constructor(server: ServerView, readRecord: ReadRecord) {
    this.#server = server
    this.#readRecord = readRecord
  }

  onEvent(event: ReportedEffect): void {
    if (event.type === 'canaryBegan') this.#startSampling(event.generation)
    const sampling = this.#sampling
    if (sampling === undefined) return
    if (event.type === 'up') this.#takeSample()
    else if (event.type === 'gone') sampling.lastRecords.delete(event.kid)
    else if (event.type === 'done' && sampling.isCandidateCounting) {
      const isNew =
        this.#server.parent?.state.kids.get(event.kid)?.generation === sampling.generation
      if (isNew && sampling.promptSamples++ < maxPromptSamples) this.#takeSample()
    }
  }

  /** Takes a last sample while the dead kid's record still exists. */
  onKidExit(): void {
    this.#takeSample()
  }

  close(): void {
    clearInterval(this.#sampling?.timer)
    this.#sampling = undefined
  }

  #startSampling(generation: number): void {
    this.close()
    const state = this.#server.parent?.state
    if (state === undefined) return
    const sample = withErrorLogging(this.#server.log, 'sampling the canary', () =>
      this.#takeSample(),
    )
    const sampling = newSampling(generation, setInterval(sample, sampleIntervalMs).unref())
    this.#sampling = sampling
    for (const { kid, record } of this.#readAllKids(generation)) {
      sampling.lastRecords.set(kid, record)
      if (Date.now() - record.lastEndedAt >= maxHistoryAgeMs) continue
      const count = Math.min(responseHistoryLength, record.good + record.failed + record.neutral)
      const failed = Math.min(count, record.recentlyFailed)
      sampling.baselineFailureRate = Math.max(
        sampling.baselineFailureRate,
        failed / responseHistoryLength,
      )
      // If the old kids drain first, they may serve no more connections to compare with.
      if (isSideBySideCheck(state)) continue
      const earlier = { ...noConnections, good: count - failed, failed }
      sampling.totals.old = addConnectionCounts(sampling.totals.old, earlier)
    }
  }

  #takeSample(): void {
    const { parent } = this.#server
    const sampling = this.#sampling
    if (sampling === undefined) return
    if (parent?.state.rollout?.canary === undefined) {
      this.close()
      return
    }
    const { generation, lastRecords, totals, baselineFailureRate } = sampling
    for (const { kid, record, isNew } of this.#readAllKids(generation)) {
      // Its connections end because it drains, which says nothing about the old release.
      if (kid === parent.state.rollout.canary.move?.kid) continue
      const release = isNew ? 'candidate' : 'old'
      totals[release] = addConnectionCounts(totals[release], record, lastRecords.get(kid))
      lastRecords.set(kid, record)
      sampling.isCandidateCounting ||= isNew
    }
    if (sampling.isCandidateCounting)
      parent.dispatch({ type: 'connectionCounts', generation, ...totals, baselineFailureRate })
  }

  /** Skips kids that are still starting, and draining kids of an earlier canary. */
  #readAllKids(checkedGeneration: number) {
    return [...(this.#server.parent?.state.kids.values() ?? [])].flatMap((kid) => {
      const isNew = kid.generation === checkedGeneration
      const record = hasBeenUp(kid) && (isNew || !kid.isCanary) && this.#readRecord(kid.number)
      return record ? [{ kid: kid.number, record, isNew }] : []
    })
  }
}
