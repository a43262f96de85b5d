/** Creates each kid's scoreboard entry, and reads it. */

import { closeSync, ftruncateSync, readSync, writeSync } from 'node:fs'
import type { ReportedEffect } from '../../../core/events.js'
import type { KidNumber } from '../../../core/numbers.js'
import { usesOwnKid } from '../../../options/serves.js'
import type { KidPart } from '../../../parent/kids/spawn/kid-part.js'
import type { KidSpec } from '../../../parent/kids/spawn/kid-spec.js'
import type { KidActivity, ParentFeature } from '../../../parent/loop/features.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import { openMemoryFile } from '../../../system/descriptors.js'
import { type Entry, entryFileSize, entrySize, readEntry } from '../entry.js'
import { type Outcomes, outcomesOffset, outcomesSize, readOutcomes } from '../outcomes.js'
import { describeOccupation } from './occupation.js'
import { NotableRequests } from './request-records.js'
import { countResponses, RequestSums } from './request-sums.js'
import { createSlowLog } from './slow-requests.js'

const readBuffer = Buffer.allocUnsafe(entrySize)
/** mmap(2) needs a multiple of the page size, which is at most this. The gaps take no memory. */
const entryStride = 65_536

/**
 * Reads entries with pread rather than mapping them, so that a kid cannot crash the parent by
 * tampering with the memory.
 */
export class Scoreboard implements ParentFeature {
  /** Called once per second. */
  readonly onTick: () => void
  /** The failed and slow requests, as of the last call of `sums`. */
  readonly notableRequests = new NotableRequests()
  /**
   * The file and offset of each kid's entry. Workers share their primary's file, at higher offsets.
   */
  readonly #files = new Map<KidNumber, { readonly fd: number; readonly offset: number }>()
  /** The totals of kids that have exited. */
  readonly #exitedTotals = new RequestSums()

  constructor(server: ServerView) {
    this.onTick = createSlowLog(server, (kid) => this.read(kid))
  }

  forKid({ options, numbers }: KidSpec): KidPart | undefined {
    if (numbers.workerOf !== undefined) return this.#forWorker(numbers.number, numbers.workerOf)
    const fd = usesOwnKid(options.serves) ? openMemoryFile() : undefined
    // Some systems have no memory-backed files.
    if (fd === undefined) return undefined
    ftruncateSync(fd, entryFileSize)
    this.#files.set(numbers.number, { fd, offset: 0 })
    const shared = numbers.isPrimary && { settings: () => ({ sharedWithWorkers: ['cardFd'] }) }
    return { fds: { cardFd: fd }, ...shared }
  }

  #forWorker(kid: KidNumber, primary: KidNumber): KidPart | undefined {
    const { fd } = this.#files.get(primary) ?? {}
    if (fd === undefined) return undefined
    const takenFiles = [...this.#files.values()].filter((file) => file.fd === fd)
    let offset = entryStride
    while (takenFiles.some((file) => file.offset === offset)) offset += entryStride
    // This extends the file, or clears the entry of an earlier worker.
    writeSync(fd, Buffer.alloc(entryFileSize), 0, entryFileSize, offset)
    this.#files.set(kid, { fd, offset })
    return { settings: () => ({ cardOffset: offset }) }
  }

  getKidActivity(kid: KidNumber): KidActivity | undefined {
    const entry = this.read(kid)
    return entry && describeOccupation(entry)
  }

  onEvent(event: ReportedEffect): void {
    if (event.type !== 'gone') return
    // The entry is no longer needed, so keep only its totals.
    this.#addEntryTo(event.kid, this.#exitedTotals)
    this.notableRequests.forget(event.kid)
    const { fd } = this.#files.get(event.kid) ?? {}
    this.#files.delete(event.kid)
    const isShared = [...this.#files.values()].some((file) => file.fd === fd)
    if (fd !== undefined && !isShared) closeSync(fd)
  }

  /**
   * The totals of all kids since startup, and each live kid's request count; undefined if no kid
   * records requests.
   */
  sums() {
    const sums = new RequestSums().add(this.#exitedTotals).addCloses(this.#exitedTotals)
    const countByKid = new Map<KidNumber, number>()
    for (const kid of this.#files.keys()) {
      const entry = this.#addEntryTo(kid, sums)
      if (entry !== undefined) countByKid.set(kid, countResponses(entry))
    }
    return countByKid.size > 0 || countResponses(sums) > 0 ? { sums, countByKid } : undefined
  }

  /**
   * Reads a part of a kid's file, whether or not it records requests; undefined if it has no file
   * or the file is too short. The next read overwrites the returned buffer.
   */
  readBytes(kid: KidNumber, from: number, size: number): Buffer | undefined {
    const file = this.#files.get(kid)
    const count = file && readSync(file.fd, readBuffer, 0, size, file.offset + from)
    return count === size ? readBuffer.subarray(0, size) : undefined
  }

  #addEntryTo(kid: KidNumber, sums: RequestSums): Entry | undefined {
    const entry = this.read(kid)
    if (entry === undefined) return undefined
    sums.add(entry)
    const outcomes = this.#readOutcomes(kid)
    if (outcomes !== undefined) sums.addCloses(outcomes)
    this.notableRequests.read(kid, entry, Date.now())
    return entry
  }

  /**
   * Reads a kid's entry, which still works just after it died; undefined if it does not record
   * requests.
   */
  read(kid: KidNumber): Entry | undefined {
    const bytes = this.readBytes(kid, 0, entrySize)
    return bytes && readEntry(bytes)
  }

  /** Reads a kid's entry together with its outcome record. */
  readWithOutcomes(kid: KidNumber): (Entry & { readonly outcomes: Outcomes }) | undefined {
    const entry = this.read(kid)
    const outcomes = entry && this.#readOutcomes(kid)
    return outcomes && { ...entry, outcomes }
  }

  #readOutcomes(kid: KidNumber): Outcomes | undefined {
    const bytes = this.readBytes(kid, outcomesOffset, outcomesSize)
    return bytes && readOutcomes(bytes)
  }
}
