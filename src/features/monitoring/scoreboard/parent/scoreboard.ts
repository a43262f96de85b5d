/** Creates each kid's scoreboard entry, and reads it. */

import { closeSync, readSync, writeSync } from 'node:fs'
import type { ReportedEffect } from '../../../../core/events.js'
import type { KidNumber } from '../../../../core/id-types.js'
import {
  addConnectionCounts,
  type ConnectionCounts,
  noConnections,
} from '../../../../core/rollout/connection-evidence.js'
import { usesBuiltinKid } from '../../../../options/serve-target.js'
import type { KidResource } from '../../../../parent/kids/spawn/kid-resource.js'
import type { KidSpec } from '../../../../parent/kids/spawn/kid-spec.js'
import type { KidActivity, ParentFeature } from '../../../../parent/loop/features.js'
import type { ServerView } from '../../../../parent/server/server-view.js'
import { openSharedMemory } from '../../../../system/files/shared-memory.js'
import {
  type ConnectionRecord,
  connectionRecordBytes,
  connectionRecordOffset,
  readConnectionRecord,
} from '../connection-record.js'
import {
  entryFileSize,
  entrySizeBytes,
  readClockStepMs,
  readEntry,
  type ScoreboardEntry,
} from '../entry.js'
import { type OutcomeRecord, outcomesOffset, outcomesSizeBytes, readOutcomes } from '../outcomes.js'
import { FailedAndSlowRequests } from './request-records.js'
import { countResponses, RequestTotals } from './request-totals.js'
import { describeRunningRequests } from './running-requests.js'
import { createSlowRequestLog } from './slow-requests.js'

const readBuffer = Buffer.allocUnsafe(entrySizeBytes)
/** mmap(2) needs a multiple of the page size, which is at most this. The gaps take no memory. */
const entryStrideBytes = 65_536

/**
 * Reads entries with pread rather than mapping them, so that a kid cannot crash the parent by
 * tampering with the memory.
 */
export class Scoreboard implements ParentFeature {
  /** Called once per second. */
  readonly onTick: () => void
  /** The failed and slow requests, as of the last call of `readTotals`. */
  readonly failedAndSlowRequests = new FailedAndSlowRequests()
  /**
   * The file and offset of each kid's entry. Workers share their primary's file, at higher offsets.
   */
  readonly #entryFileByKid = new Map<KidNumber, { readonly fd: number; readonly offset: number }>()
  /** These kids reset their counts after the warm-up, and the totals must never fall. */
  readonly #warmingKids = new Set<KidNumber>()
  /** The totals of kids that have exited. */
  readonly #exitedTotals = new RequestTotals()
  #exitedConnections: ConnectionCounts | undefined

  constructor(server: ServerView) {
    this.onTick = createSlowRequestLog(server, (kid) => this.readEntry(kid))
  }

  createKidResource({ options, identifiers }: KidSpec): KidResource | undefined {
    if (identifiers.workerOf !== undefined)
      return this.#createWorkerResource(identifiers.number, identifiers.workerOf)
    const fd = usesBuiltinKid(options.serves) ? openSharedMemory(entryFileSize) : undefined
    if (fd === undefined) return undefined
    this.#entryFileByKid.set(identifiers.number, { fd, offset: 0 })
    if (options.preload !== 'off') this.#warmingKids.add(identifiers.number)
    const shared = identifiers.isPrimary && { settings: () => ({ sharedWithWorkers: ['cardFd'] }) }
    return { fds: { cardFd: fd }, ...shared }
  }

  #createWorkerResource(kid: KidNumber, primary: KidNumber): KidResource | undefined {
    const { fd } = this.#entryFileByKid.get(primary) ?? {}
    if (fd === undefined) return undefined
    const takenFiles = [...this.#entryFileByKid.values()].filter((file) => file.fd === fd)
    let offset = entryStrideBytes
    while (takenFiles.some((file) => file.offset === offset)) offset += entryStrideBytes
    // This extends the file, or clears the entry of an earlier worker.
    writeSync(fd, Buffer.alloc(entryFileSize), 0, entryFileSize, offset)
    this.#entryFileByKid.set(kid, { fd, offset })
    return { settings: () => ({ cardOffset: offset }) }
  }

  getKidActivity(kid: KidNumber): KidActivity | undefined {
    const entry = this.readEntry(kid)
    if (entry === undefined) return undefined
    const { received = 0 } = this.#readOutcomes(kid) ?? {}
    const runningRequestCount = Math.max(0, received - countResponses(entry))
    return { ...describeRunningRequests(entry, readClockStepMs()), runningRequestCount }
  }

  onEvent(event: ReportedEffect): void {
    if (event.type === 'up') this.#warmingKids.delete(event.kid)
    if (event.type !== 'gone') return
    // The entry is no longer needed, so keep only its totals.
    this.#addEntryTo(event.kid, this.#exitedTotals)
    this.#exitedConnections = this.#addConnectionsTo(event.kid, this.#exitedConnections)
    this.failedAndSlowRequests.removeKid(event.kid)
    this.#warmingKids.delete(event.kid)
    const { fd } = this.#entryFileByKid.get(event.kid) ?? {}
    this.#entryFileByKid.delete(event.kid)
    const isShared = [...this.#entryFileByKid.values()].some((file) => file.fd === fd)
    if (fd !== undefined && !isShared) closeSync(fd)
  }

  /**
   * The totals of all kids since startup, and each live kid's counts of requests and failures;
   * undefined if no kid records requests.
   */
  readTotals() {
    const sums = new RequestTotals().add(this.#exitedTotals).addKeepAliveCloses(this.#exitedTotals)
    const countByKid = new Map<KidNumber, number>()
    const failuresByKid = new Map<KidNumber, number>()
    for (const kid of this.#entryFileByKid.keys()) {
      const entry = this.#addEntryTo(kid, sums)
      if (entry === undefined) continue
      countByKid.set(kid, countResponses(entry))
      failuresByKid.set(kid, entry.failures)
    }
    return countByKid.size > 0 || countResponses(sums) > 0
      ? { sums, countByKid, failuresByKid }
      : undefined
  }

  /** How all connections since startup have ended; undefined if no kid has counted them. */
  readConnectionTotals(): ConnectionCounts | undefined {
    let sums = this.#exitedConnections
    for (const kid of this.#entryFileByKid.keys()) sums = this.#addConnectionsTo(kid, sums)
    return sums
  }

  /** Undefined if the kid records requests instead, or nothing. */
  readConnections(kid: KidNumber): ConnectionRecord | undefined {
    const bytes = this.readBytes(kid, connectionRecordOffset, connectionRecordBytes)
    return bytes && readConnectionRecord(bytes)
  }

  #addConnectionsTo(
    kid: KidNumber,
    sums: ConnectionCounts | undefined,
  ): ConnectionCounts | undefined {
    const record = this.readConnections(kid)
    return record === undefined ? sums : addConnectionCounts(sums ?? noConnections, record)
  }

  /**
   * Reads a part of a kid's file, whether or not it records requests; undefined if it has no file
   * or the file is too short. The next read overwrites the returned buffer.
   */
  readBytes(kid: KidNumber, from: number, size: number): Buffer | undefined {
    const file = this.#entryFileByKid.get(kid)
    const count = file && readSync(file.fd, readBuffer, 0, size, file.offset + from)
    return count === size ? readBuffer.subarray(0, size) : undefined
  }

  #addEntryTo(kid: KidNumber, sums: RequestTotals): ScoreboardEntry | undefined {
    const entry = this.#warmingKids.has(kid) ? undefined : this.readEntry(kid)
    if (entry === undefined) return undefined
    sums.add(entry)
    const outcomes = this.#readOutcomes(kid)
    if (outcomes !== undefined) sums.addKeepAliveCloses(outcomes)
    this.failedAndSlowRequests.readEntry(kid, entry, Date.now(), readClockStepMs())
    return entry
  }

  /**
   * Reads a kid's entry, which still works just after it died; undefined if it does not record
   * requests.
   */
  readEntry(kid: KidNumber): ScoreboardEntry | undefined {
    const bytes = this.readBytes(kid, 0, entrySizeBytes)
    return bytes && readEntry(bytes)
  }

  /** Reads a kid's entry together with its outcome record. */
  readWithOutcomes(
    kid: KidNumber,
  ): (ScoreboardEntry & { readonly outcomes: OutcomeRecord }) | undefined {
    const entry = this.readEntry(kid)
    const outcomes = entry && this.#readOutcomes(kid)
    return outcomes && { ...entry, outcomes }
  }

  #readOutcomes(kid: KidNumber): OutcomeRecord | undefined {
    const bytes = this.readBytes(kid, outcomesOffset, outcomesSizeBytes)
    return bytes && readOutcomes(bytes)
  }
}
