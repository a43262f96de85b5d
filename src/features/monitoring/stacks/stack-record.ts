/** Reads the record in which src/native/stack.c writes a stack. The kid may have written anything. */

import type { StackFrame } from './stack-frames.js'

/** Reads at most `size` bytes from the start of a kid's record; none if it is cut short or gone. */
export type ReadStackBytes = (size: number) => Buffer

/** A frame in the code that the kid runs. */
export interface CompiledFrame extends StackFrame {
  /** The script's `sourceMappingURL`, which may be cut. Empty in all but its first frame. */
  readonly mapUrl: string
}

/** The sequence number and the length of the text, each a Uint32. */
const headerBytes = 8
const fieldsPerFrame = 4
const maxFrames = 200
/** The kid cuts names and files to no more than this. */
const maxNameLength = 1_024

/** The sequence number is odd while the kid writes, and different after each stack. */
export function readStackHeader(read: ReadStackBytes): { sequence: number; length: number } {
  const [sequence = 0, length = 0] = new Uint32Array(
    new Uint8Array(Buffer.concat([read(headerBytes)], headerBytes)).buffer,
  )
  return { sequence, length }
}

/** The frames, innermost first; undefined unless a whole stack has followed `previousSequence`. */
export function readNewStack(
  read: ReadStackBytes,
  previousSequence: number,
): CompiledFrame[] | undefined {
  const { sequence, length } = readStackHeader(read)
  if (sequence === previousSequence || sequence % 2 === 1) return undefined
  const text = read(headerBytes + length).toString('utf8', headerBytes)
  return readStackHeader(read).sequence === sequence ? parseFrames(text) : undefined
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
