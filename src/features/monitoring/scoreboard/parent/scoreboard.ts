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
import { JournalReader } from '../../../../parent/kids/journal-reader.js'
import type { KidProcess } from '../../../../parent/kids/kid-process.js'
import type { KidResource } from '../../../../parent/kids/spawn/kid-resource.js'
import type { KidSpec } from '../../../../parent/kids/spawn/kid-spec.js'
import type { KidActivity, ParentFeature } from '../../../../parent/loop/features.js'
import type { ServerView } from '../../../../parent/server/server-view.js'
import { monotonicOffsetMs } from '../../../../system/event-loop.js'
import { hasFacility } from '../../../../system/facilities.js'
import { openSharedMemory } from '../../../../system/files/shared-memory.js'
import { readFileSizeLimit } from '../../../../system/processes/proc.js'
import { type ConnectionRecord, toConnectionRecord } from '../connection-record.js'
import { entrySizeBytes, readClockStepMs, readEntry, type ScoreboardEntry } from '../entry.js'
import {
  layoutChecksum,
  partOffset,
  scoreboardFileSize,
  smallScoreboardFileSize,
} from '../file-layout.js'
import { type KidFigures, kidFiguresSizeBytes, readKidFigures } from '../kid-figures.js'
import { type OutcomeRecord, outcomesSizeBytes, readOutcomes } from '../outcomes.js'
import { FailedAndSlowRequests } from './request-records.js'
import { countResponses, RequestTotals } from './request-totals.js'
import { describeRunningRequests } from './running-requests.js'
import { createSlowRequestLog } from './slow-requests.js'

/** Has room for any part that `readBytes` reads. */
const readBuffer = Buffer.allocUnsafe(partOffset.journal)

/** Where a kid's entry is. Workers share their primary's file, at higher offsets. */
interface EntryFile {
  readonly fd: number
  readonly offset: number
}

/**
 * Reads entries with pread rather than mapping them, so that a kid cannot crash the parent by
 * tampering with the memory.
 */
export class Scoreboard implements ParentFeature {
  /** Called once per second. */
  readonly onTick: () => void
  /** The failed and slow requests, as of the last call of `readTotals`. */
  readonly failedAndSlowRequests = new FailedAndSlowRequests()
  readonly #entryFileByKid = new Map<KidNumber, EntryFile>()
  /** These kids reset their counts after the warm-up, and the totals must never fall. */
  readonly #warmingKids = new Set<KidNumber>()
  /** The totals of kids that have exited. */
  readonly #exitedTotals = new RequestTotals()
  #exitedConnections: ConnectionCounts | undefined
  readonly #sizePerKid = chooseSizePerKid()

  constructor(server: ServerView) {
    this.onTick = createSlowRequestLog(server, (kid) => this.readEntry(kid))
  }

  createKidResource(
    { options, identifiers }: KidSpec,
    process: KidProcess,
  ): KidResource | undefined {
    const { number, workerOf, isPrimary } = identifiers
    if (!usesBuiltinKid(options.serves)) return undefined
    // Otherwise the parent waits for free slots, or times each request.
    const hasJournal = options.policies.hasNoSlotLimit && options.connectionTimeout === undefined
    const file =
      workerOf === undefined ? createEntryFile(this.#sizePerKid) : this.#addEntryToFile(workerOf)
    if (file === undefined) return undefined
    this.#entryFileByKid.set(number, file)
    if (hasJournal && process.pipes !== undefined) process.pipes.journal = openJournal(file)
    const settings = {
      ...(hasJournal && { hasJournal }),
      scoreboardSize: this.#sizePerKid,
      scoreboardLayout: layoutChecksum,
      ...(isPrimary && { sharedWithWorkers: ['scoreboardFd'] }),
    }
    if (workerOf !== undefined)
      return { settings: () => ({ ...settings, scoreboardOffset: file.offset }) }
    if (options.preload !== 'off') this.#warmingKids.add(number)
    return { fds: { scoreboardFd: file.fd }, settings: () => settings }
  }

  /** Makes room for a worker's entry in the file of its primary. */
  #addEntryToFile(primary: KidNumber): EntryFile | undefined {
    const { fd } = this.#entryFileByKid.get(primary) ?? {}
    if (fd === undefined) return undefined
    const takenFiles = [...this.#entryFileByKid.values()].filter((file) => file.fd === fd)
    let offset = this.#sizePerKid
    while (takenFiles.some((file) => file.offset === offset)) offset += this.#sizePerKid
    // This extends the file, and clears the entry of an earlier worker. Only a memfd may keep a
    // hole for the stack: on a full disk, a write to it would kill the worker with SIGBUS.
    const zeros = Buffer.alloc(hasFacility('memfd') ? partOffset.stack : this.#sizePerKid)
    writeSync(fd, zeros, 0, zeros.length, offset)
    writeSync(fd, zeros, 0, 1, offset + this.#sizePerKid - 1)
    return { fd, offset }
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
   * The totals of all kids since startup, and each live kid's entry; undefined if no kid records
   * requests.
   */
  readTotals() {
    const sums = new RequestTotals().add(this.#exitedTotals).addKeepAliveCloses(this.#exitedTotals)
    const entryByKid = new Map<KidNumber, ScoreboardEntry>()
    for (const kid of this.#entryFileByKid.keys()) {
      const entry = this.#addEntryTo(kid, sums)
      if (entry !== undefined) entryByKid.set(kid, entry)
    }
    return entryByKid.size > 0 || countResponses(sums) > 0 ? { sums, entryByKid } : undefined
  }

  /** How all connections since startup have ended; undefined if no kid has counted them. */
  readConnectionTotals(): ConnectionCounts | undefined {
    let sums = this.#exitedConnections
    for (const kid of this.#entryFileByKid.keys()) sums = this.#addConnectionsTo(kid, sums)
    return sums
  }

  /** Undefined only if the kid has no file, as a kid in another language. */
  readFigures(kid: KidNumber): KidFigures | undefined {
    const bytes = this.readBytes(kid, partOffset.figures, kidFiguresSizeBytes)
    return bytes && readKidFigures(bytes)
  }

  /** Undefined if the kid records requests instead, or nothing. */
  readConnections(kid: KidNumber): ConnectionRecord | undefined {
    const figures = this.readFigures(kid)
    return figures && toConnectionRecord(figures)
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

  /** Reads at most `size` bytes of the part in which a kid writes its stack. Never throws. */
  readStackBytes(kid: KidNumber, size: number): Buffer {
    const file = this.#entryFileByKid.get(kid)
    const bytes = Buffer.alloc(Math.min(size, this.#sizePerKid - partOffset.stack))
    return file !== undefined && readExactly(file, bytes, partOffset.stack)
      ? bytes
      : Buffer.alloc(0)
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
    const bytes = this.readBytes(kid, partOffset.entry, entrySizeBytes)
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
    const bytes = this.readBytes(kid, partOffset.outcomes, outcomesSizeBytes)
    return bytes && readOutcomes(bytes)
  }
}

/** Leaves room for a stack only if `ulimit -f` allows that for 256 workers. Stacks need /proc. */
function chooseSizePerKid(): number {
  const hasRoom = (readFileSizeLimit() ?? 0) >= 256 * scoreboardFileSize
  return hasRoom ? scoreboardFileSize : smallScoreboardFileSize
}

function createEntryFile(size: number): EntryFile | undefined {
  const fd = openSharedMemory(size)
  return fd === undefined ? undefined : { fd, offset: 0 }
}

/** Returns whether it could fill `target`. */
function readExactly({ fd, offset }: EntryFile, target: Uint8Array, from: number): boolean {
  try {
    return readSync(fd, target, 0, target.length, offset + from) === target.length
  } catch {
    // EIO, if the file is on a disk because there is no memfd.
    return false
  }
}

/** The kid's pipes stop reading before its file is closed. */
function openJournal(file: EntryFile): JournalReader {
  const read = (target: Uint8Array, from: number) =>
    readExactly(file, target, partOffset.journal + from)
  return new JournalReader({ read, clockOffsetMs: monotonicOffsetMs }, () => performance.now())
}
