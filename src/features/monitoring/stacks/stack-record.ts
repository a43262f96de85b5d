/** Reads the record in which src/native/stack.c writes a stack. The kid may have written anything. */

import type { StackFrame } from './stack-frames.js'

/** Reads at most `size` bytes from the start of a kid's record; none if it is cut short or gone. */
export type ReadStackBytes = (size: number) => Buffer

/** A frame in the code that the kid runs. */
export interface CompiledFrame extends StackFrame {
  /** The script's `sourceMappingURL`, which may be cut. Empty in all but its first frame. */
  readonly mapUrl: string
}

/** A stack as the kid wrote it. */
export interface StackRecord {
  /** Innermost first. */
  readonly frames: readonly CompiledFrame[]
  /** How long V8 took to serve the interrupt. */
  readonly delayMs: number
  /** The part of `delayMs` in which the main thread ran on a CPU. */
  readonly cpuDelayMs: number
}

/** The sequence number, the length of the text and both delays in microseconds, each a Uint32. */
const headerBytes = 16
const fieldsPerFrame = 4
const maxFrames = 200
/** The kid cuts names and files to no more than this. */
const maxNameLength = 1_024

/** The sequence number is odd while the kid writes, and different after each stack. */
export function readStackHeader(
  read: ReadStackBytes,
): Omit<StackRecord, 'frames'> & { sequence: number; length: number } {
  const [sequence = 0, length = 0, delayUs = 0, cpuDelayUs = 0] = new Uint32Array(
    new Uint8Array(Buffer.concat([read(headerBytes)], headerBytes)).buffer,
  )
  return { sequence, length, delayMs: delayUs / 1_000, cpuDelayMs: cpuDelayUs / 1_000 }
}

/** Returns undefined unless a whole stack has followed `previousSequence`. */
export function readNewStack(
  read: ReadStackBytes,
  previousSequence: number,
): StackRecord | undefined {
  const { sequence, length, ...delays } = readStackHeader(read)
  if (sequence === previousSequence || sequence % 2 === 1) return undefined
  const text = read(headerBytes + length).toString('utf8', headerBytes)
  if (readStackHeader(read).sequence !== sequence) return undefined
  return { frames: parseFrames(text), ...delays }
}

/** Running JavaScript serves an interrupt within microseconds of CPU time. */
const maxPromptCpuDelayMs = 0.2
/** Longer, because `Atomics.wait` serves it too, but the thread has to wake up first. */
const maxPromptDelayMs = 2

/**
 * Whether the kid was outside JavaScript when it was asked. V8 serves an interrupt only at the next
 * function entry or loop iteration, so the frames then show what ran after a native call or a wait
 * for events. `cpuWaitMs` is how long the kid waited for a CPU, which does not change its stack.
 */
export function isLateStack({ delayMs, cpuDelayMs }: StackRecord, cpuWaitMs: number): boolean {
  return cpuDelayMs > maxPromptCpuDelayMs || delayMs - cpuWaitMs > maxPromptDelayMs
}

function parseFrames(text: string): CompiledFrame[] {
  const fields = text.split('\0', fieldsPerFrame * maxFrames)
  const frames: CompiledFrame[] = []
  while (fields.length >= fieldsPerFrame) {
    const [position = '', name = '', file = '', mapUrl = ''] = fields.splice(0, fieldsPerFrame)
    const [, line = 0, column = 0] = /^(\d{1,10}):(\d{1,10})$/.exec(position) ?? []
    frames.push({
      name: name.slice(0, maxNameLength),
      file: file.slice(0, maxNameLength),
      line: Number(line),
      column: Number(column),
      mapUrl,
    })
  }
  return frames
}
