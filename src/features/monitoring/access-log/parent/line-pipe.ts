/** The parent's end of a kid's access log pipe. It sanitizes lines, which may reach a terminal. */

import { type OutputEvents, OutputPipe } from '../../../../parent/kids/output-pipe.js'
import type { KidResource } from '../../../../parent/kids/spawn/kid-resource.js'
import type { OpenPipe } from '../../../../parent/kids/spawn/pipes.js'
import { maxAtomicWriteBytes } from '../../../../system/descriptors.js'

/**
 * The maximum pause after a read. A wakeup costs the parent more than the lines do, and they are
 * not urgent, so it pauses until the 64 KiB pipe is about a quarter full.
 */
const maxPauseMs = 100
const targetReadBytes = 16_384

const newline = 0x0a

/** Receives complete lines, and their number. */
type OnLines = (lines: string, count: number) => void

/**
 * Opens the pipe.
 * @throws SystemError if the parent is out of file descriptors
 */
export function openLinePipe(onLines: OnLines, openPipe: OpenPipe): KidResource {
  const pipe = new OutputPipe(readLines(onLines), openPipe)
  return {
    fds: { accessFd: pipe.kidFd },
    start: () => pipe.start(),
    onSpawnFailed: () => pipe.abandon(),
    end: () => pipe.end(),
  }
}

/** Returns pipe callbacks that split the data into sanitized lines. */
export function readLines(onLines: OnLines): OutputEvents {
  /** An incomplete line from the previous chunk. */
  let partialLine = ''
  let pauseMs = maxPauseMs
  return {
    onBytes(chunk) {
      const { lineCount, endOffset, isPrintable } = scanChunk(chunk)
      const last = chunk.toString('latin1', endOffset)
      if (lineCount === 0) {
        // Our own kids always write complete lines.
        partialLine = (partialLine + last).slice(0, maxAtomicWriteBytes)
        return
      }
      const text = partialLine + chunk.toString('latin1', 0, endOffset)
      onLines(isPrintable && partialLine === '' ? text : sanitizeLines(text), lineCount)
      partialLine = last.slice(0, maxAtomicWriteBytes)
    },
    // Read the whole pipe at once.
    isBulkMode: () => true,
    pauseMsAfter(bytes) {
      pauseMs = Math.min(maxPauseMs, Math.ceil((pauseMs * targetReadBytes) / bytes))
      return pauseMs
    },
  }
}

/**
 * Counts the complete lines in a chunk, finds the end of the last one, and checks that all are
 * short, printable ASCII. A plain loop takes 0.1 ms for 64 KiB.
 */
function scanChunk(chunk: Buffer): { lineCount: number; endOffset: number; isPrintable: boolean } {
  let lineCount = 0
  let endOffset = 0
  let isPrintable = true
  for (let index = 0; index < chunk.length; index++) {
    const byte = chunk[index] as number
    if (byte === newline) {
      if (index - endOffset >= maxAtomicWriteBytes) isPrintable = false
      lineCount++
      endOffset = index + 1
    } else if (byte < 0x20 || byte > 0x7e) isPrintable = false
  }
  return { lineCount, endOffset, isPrintable }
}

const backslash = 0x5c
const letterXByte = 0x78
const hexDigits = Buffer.from('0123456789abcdef')

/** Escapes unprintable bytes, and truncates long lines. Takes 0.3 ms for 64 KiB of any content. */
function sanitizeLines(text: string): string {
  const bytes = Buffer.from(text, 'latin1')
  const sanitized = Buffer.allocUnsafe(4 * bytes.length)
  let length = 0
  /** The offset at which the current line is truncated. */
  let lineLimit = maxAtomicWriteBytes - 1
  for (let index = 0; index < bytes.length; index++) {
    const byte = bytes[index] as number
    if (byte === newline) {
      sanitized[length++] = newline
      lineLimit = length + maxAtomicWriteBytes - 1
    } else if (length < lineLimit) {
      if (byte >= 0x20 && byte <= 0x7e) sanitized[length++] = byte
      else {
        sanitized[length++] = backslash
        sanitized[length++] = letterXByte
        sanitized[length++] = hexDigits[byte >> 4] as number
        sanitized[length++] = hexDigits[byte & 15] as number
        length = Math.min(length, lineLimit)
      }
    }
  }
  return sanitized.toString('latin1', 0, length)
}
