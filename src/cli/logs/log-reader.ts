/**
 * Reads a log that may be rotated meanwhile: its last lines, and then new ones. Both come in
 * batches, so that memory does not depend on the size of the log.
 */

import { closeSync, constants, fstatSync, openSync } from 'node:fs'
import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { firstLineOfError, SystemError } from '../../common/errors.js'
import { rotatedPath } from '../../features/monitoring/logs/rotation.js'
import { type LogEntry, parseEntry } from './entries.js'
import { chunkBytes, createDecoderAt, LineDecoder, readChunks, readLines } from './line-reader.js'

/** The step in which a file is searched backwards for the first line to show. */
const segmentBytes = 262_144
/** How much text without a timestamp may wait for the next line that has one. */
const maxLengthWithoutTimestamp = 2 * segmentBytes
/** The memory for entries that the search keeps, so that their segments are parsed only once. */
const maxKeptBytes = 8 * 1_048_576

interface OpenFile {
  readonly path: string
  readonly fd: number
  readonly inode: bigint
  /**
   * When the file was opened. Lines that begin before `sizeAtOpen` are old, and the others are new.
   */
  readonly sizeAtOpen: number
  readonly changedAt: number
}

interface FollowedFile extends OpenFile {
  readOffset: number
  decoder: LineDecoder
}

/** The lines that begin in a range of a file. A compressed file is one segment. */
interface FileSegment {
  readonly file: OpenFile
  readonly startOffset: number
  readonly endOffset: number
  /** No line in it was written later. */
  readonly endTime: number
  /** All its wanted entries, if the search has kept them. */
  keptEntries?: LogEntry[] | undefined
}

/** Which old entries to read. */
interface ExistingEntriesQuery {
  /** Epoch milliseconds. */
  readonly sinceEpochMs: number
  readonly minCount: number
  matchesFilters(entry: LogEntry): boolean
}

interface ExistingEntries {
  /** May exceed `minCount`. 0 if that is infinite, because they were not counted. */
  readonly count: number
  /** Oldest first. */
  readonly batches: AsyncIterable<LogEntry[]>
}

/*
 * The two newest files stay open. The older one may still get lines from the other parent of an
 * upgrade. And an open file keeps its inode number, which is all that identifies it after a rename.
 */
export class LogReader {
  readonly #path: string
  readonly #onSkipped: (message: string) => void
  /** Newest first. All are opened at once, because a rotation renames them. */
  readonly #oldFiles: OpenFile[] = []
  /** Why the file before those could not be opened. */
  #openError: unknown
  /** Newest first. */
  readonly #followedFiles: FollowedFile[]

  /**
   * The file need not exist yet. `onSkipped` gets a sentence for an old file that is unreadable.
   * @throws SystemError if the newest file is unreadable
   */
  constructor(path: string, onSkipped: (message: string) => void) {
    this.#path = path
    this.#onSkipped = onSkipped
    try {
      for (const file of openNewestFirst(path, ['', '.gz'])) {
        if (this.#oldFiles.some(({ inode }) => inode === file.inode)) closeSync(file.fd)
        else this.#oldFiles.push(file)
      }
    } catch (error) {
      if (this.#oldFiles.length === 0) throw error
      this.#openError = error
    }
    this.#followedFiles = this.#oldFiles
      .filter((file) => !this.#isCompressed(file))
      .slice(0, 2)
      .map((file) => ({
        ...file,
        readOffset: file.sizeAtOpen,
        decoder: createDecoderAt(file.fd, file.sizeAtOpen),
      }))
  }

  get exists(): boolean {
    return this.#oldFiles.length > 0 || this.#followedFiles.length > 0
  }

  /** The last wanted entries that existed when this reader was created. Call this only once. */
  async findExistingEntries(query: ExistingEntriesQuery): Promise<ExistingEntries> {
    const { sinceEpochMs, minCount } = query
    const matchesFilters = (entry: LogEntry) =>
      entry.time >= sinceEpochMs && query.matchesFilters(entry)
    const segments: FileSegment[] = []
    let count = 0
    let keptBytes = 0
    const finish = () => ({
      count,
      batches: this.#readSegments(segments.reverse(), matchesFilters),
    })
    for (const file of this.#oldFiles) {
      if (this.#isCompressed(file) && file.changedAt < sinceEpochMs) return finish()
      const step = this.#isCompressed(file) ? file.sizeAtOpen : segmentBytes
      let endTime = file.changedAt
      for (let endOffset = file.sizeAtOpen; endOffset > 0; endOffset -= step) {
        const startOffset = Math.max(0, endOffset - step)
        const segment: FileSegment = { file, startOffset, endOffset, endTime }
        segments.push(segment)
        let startTime: number | undefined
        if (minCount !== Infinity) segment.keptEntries = []
        // A read error is reported when the segment is read again.
        const readAgain = () => {
          segment.keptEntries = undefined
        }
        for await (const entries of this.#readSegment(segment, readAgain)) {
          startTime ??= entries[0]?.time
          if (minCount === Infinity) {
            if (startTime === undefined) continue
            break
          }
          for (const entry of entries.filter(matchesFilters)) {
            count++
            // A line is a slice of its chunk's text, which it keeps in memory.
            keptBytes += Math.max(entry.line.length, chunkBytes)
            if (keptBytes > maxKeptBytes) readAgain()
            segment.keptEntries?.push(entry)
          }
        }
        endTime = startTime ?? endTime
        if (count >= minCount || endTime < sinceEpochMs) return finish()
      }
    }
    if (this.#openError !== undefined) {
      this.#onSkipped(`older lines are not shown: ${firstLineOfError(this.#openError)}`)
    }
    return finish()
  }

  /** The entries that were completed since the last call, oldest first. */
  *readNewEntries(): Generator<LogEntry[]> {
    const files = this.#followedFiles
    const newFiles: FollowedFile[] = []
    for (const file of openNewestFirst(this.#path, [''])) {
      const isSameFile = ({ inode }: OpenFile) => inode === file.inode
      if ([...newFiles, ...files].some(isSameFile)) closeSync(file.fd)
      else newFiles.push({ ...file, readOffset: 0, decoder: new LineDecoder() })
      if (files.some(isSameFile)) break
    }
    files.unshift(...newFiles)
    for (const file of [...files].reverse()) {
      const { size } = fstatSync(file.fd)
      // The file was truncated, as logrotate's copytruncate does.
      if (size < file.readOffset) Object.assign(file, { readOffset: 0, decoder: new LineDecoder() })
      for (const chunk of readChunks(file.fd, file.readOffset, size)) {
        file.readOffset += chunk.length
        yield file.decoder.push(chunk).map((line) => parseEntry(line, Date.now()))
      }
    }
    for (const { fd } of files.splice(2)) closeSync(fd)
  }

  async *#readSegments(
    segments: readonly FileSegment[],
    isWanted: (entry: LogEntry) => boolean,
  ): AsyncGenerator<LogEntry[]> {
    for (const segment of segments) {
      const { keptEntries } = segment
      const batches = keptEntries ? [keptEntries] : this.#readSegment(segment, this.#onSkipped)
      for await (const entries of batches) yield entries.filter(isWanted)
    }
    for (const { fd } of this.#oldFiles) {
      if (!this.#followedFiles.some((file) => file.fd === fd)) closeSync(fd)
    }
  }

  /**
   * A line without a timestamp was written no later than the next line that has one, or than the
   * file's last change. So it sorts before that line, and `--since` never hides a recent crash.
   */
  async *#readSegment(
    { file, startOffset, endOffset, endTime }: FileSegment,
    onSkipped: (message: string) => void,
  ): AsyncGenerator<LogEntry[]> {
    let untimed: LogEntry[] = []
    let untimedLength = 0
    const takeLinesWithoutTimestamp = (time: number) => {
      const entries = untimed.map((entry) => ({ ...entry, time }))
      untimed = []
      untimedLength = 0
      return entries
    }
    try {
      const batches = this.#isCompressed(file)
        ? gunzipLines(file.fd)
        : readLines(file.fd, startOffset, endOffset)
      for await (const lines of batches) {
        const entries: LogEntry[] = []
        for (const line of lines) {
          const entry = parseEntry(line, endTime)
          if (entry.fields === undefined) {
            untimed.push(entry)
            untimedLength += line.length + 1
          } else {
            if (untimed.length > 0)
              for (const earlier of takeLinesWithoutTimestamp(entry.time)) entries.push(earlier)
            entries.push(entry)
          }
        }
        const isFull = untimedLength > maxLengthWithoutTimestamp
        yield isFull ? entries.concat(takeLinesWithoutTimestamp(endTime)) : entries
      }
    } catch (error) {
      onSkipped(`the rest of ${file.path} is not shown: ${firstLineOfError(error)}`)
    }
    yield untimed
  }

  #isCompressed({ path }: OpenFile): boolean {
    return path !== this.#path && path.endsWith('.gz')
  }
}

async function* gunzipLines(fd: number): AsyncGenerator<string[]> {
  function* readCompressedChunks() {
    for (const chunk of readChunks(fd, 0)) yield Buffer.from(chunk)
  }
  const decoder = new LineDecoder()
  // The loop receives any error of the pipeline.
  const gunzip = pipeline(readCompressedChunks(), createGunzip({ chunkSize: 65_536 }), () => {})
  for await (const chunk of gunzip) yield decoder.push(chunk)
  yield decoder.end()
}

/**
 * Opens FILE, FILE.1 and so on, each with the first of `suffixes` that exists. A rotation in
 * progress leaves one number unused, and may make a file appear twice. It never hides one, because
 * files only move to higher numbers.
 */
function* openNewestFirst(path: string, suffixes: readonly string[]): Generator<OpenFile> {
  for (let number = 0, gaps = 0; gaps < 2; number++) {
    let file: OpenFile | undefined
    for (const suffix of number === 0 ? [''] : suffixes) {
      file ??= openIfExists(rotatedPath(path, number) + suffix)
    }
    gaps = file === undefined ? gaps + 1 : 0
    if (file !== undefined) yield file
  }
}

function openIfExists(path: string): OpenFile | undefined {
  let fd: number
  try {
    // O_NONBLOCK, because opening a FIFO would wait for a writer.
    fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK)
  } catch (error) {
    const { code = 'an error' } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') return undefined
    throw new SystemError(`reading ${path}`, code)
  }
  const stats = fstatSync(fd, { bigint: true })
  // The kernel's clock for files is a few milliseconds behind that of the records.
  const changedAt = Number(stats.mtimeMs) + 10
  if (stats.isFile())
    return { path, fd, inode: stats.ino, sizeAtOpen: Number(stats.size), changedAt }
  closeSync(fd)
  return undefined
}
