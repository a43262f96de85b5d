/**
 * A pipe on which a kid sends lines for a feature, such as the access log. The lines are sanitized,
 * because they may reach a terminal.
 */

import { wholeWrite } from '../../system/descriptors.js'
import { type OutputEvents, OutputPipe } from './output-pipe.js'
import type { KidPart } from './spawn/kid-part.js'
import type { OpenPipe } from './spawn/pipes.js'

/**
 * The maximum pause after a read. A wakeup costs the parent more than the lines do, and they are
 * not urgent, so it pauses until the 64 KiB pipe is about a quarter full.
 */
const longestRest = 100
const wantedBytes = 16_384

const newline = 0x0a

/** Receives complete lines, and their number. */
export type TellLines = (lines: string, count: number) => void

/**
 * Opens the pipe, whose fd the kid finds under `name` in its settings. @throws SystemError if the
 * parent is out of file descriptors
 */
export function linesOfKid(name: string, tell: TellLines, open: OpenPipe): KidPart {
  const pipe = new OutputPipe(readLines(tell), open)
  return {
    fds: { [name]: pipe.kidFd },
    start: () => pipe.start(),
    abandon: () => pipe.abandon(),
    end: () => pipe.end(),
  }
}

/** Returns pipe callbacks that split the data into sanitized lines. */
export function readLines(tell: TellLines): OutputEvents {
  /** An incomplete line from the previous chunk. */
  let half = ''
  let rest = longestRest
  return {
    bytes(chunk) {
      const { lines, end, isGood } = look(chunk)
      const last = chunk.toString('latin1', end)
      if (lines === 0) {
        // Our own kids always write complete lines.
        half = (half + last).slice(0, wholeWrite)
        return
      }
      const text = half + chunk.toString('latin1', 0, end)
      tell(isGood && half === '' ? text : mend(text), lines)
      half = last.slice(0, wholeWrite)
    },
    // Read the whole pipe at once.
    isFlood: () => true,
    restAfter(bytes) {
      rest = Math.min(longestRest, Math.ceil((rest * wantedBytes) / bytes))
      return rest
    },
  }
}

/**
 * Counts the complete lines in a chunk, finds the end of the last one, and checks that all are
 * short, printable ASCII. A plain loop takes 0.1 ms for 64 KiB.
 */
function look(chunk: Buffer): { lines: number; end: number; isGood: boolean } {
  let lines = 0
  let end = 0
  let isGood = true
  for (let at = 0; at < chunk.length; at++) {
    const byte = chunk[at] as number
    if (byte === newline) {
      if (at - end >= wholeWrite) isGood = false
      lines++
      end = at + 1
    } else if (byte < 0x20 || byte > 0x7e) isGood = false
  }
  return { lines, end, isGood }
}

const backslash = 0x5c
const x = 0x78
const digits = Buffer.from('0123456789abcdef')

/** Escapes unprintable bytes, and truncates long lines. Takes 0.3 ms for 64 KiB of any content. */
function mend(text: string): string {
  const bytes = Buffer.from(text, 'latin1')
  const mended = Buffer.allocUnsafe(4 * bytes.length)
  let length = 0
  /** The offset at which the current line is truncated. */
  let most = wholeWrite - 1
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at] as number
    if (byte === newline) {
      mended[length++] = newline
      most = length + wholeWrite - 1
    } else if (length < most) {
      if (byte >= 0x20 && byte <= 0x7e) mended[length++] = byte
      else {
        mended[length++] = backslash
        mended[length++] = x
        mended[length++] = digits[byte >> 4] as number
        mended[length++] = digits[byte & 15] as number
        length = Math.min(length, most)
      }
    }
  }
  return mended.toString('latin1', 0, length)
}
