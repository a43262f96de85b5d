/** Filters and formats the stack frames that a kid's inspector reports. Pure. */

import { fileURLToPath } from 'node:url'
import { escapeUnseen } from '../../parent/kids/kid-output.js'

/** One stack frame. */
export interface Frame {
  /** Empty for an anonymous function. */
  readonly name: string
  /** The file's URL or path, or whatever name the script has. */
  readonly file: string
  /** Lines and columns start at 1. */
  readonly line: number
  readonly column: number
}

const mostFrames = 20
/** Frames are truncated, because a kid chooses its own function names. */
const longest = 300

const isNode = ({ file }: Frame) => file === '' || file.startsWith('node:')
const isOurs = ({ file }: Frame) => /(^|\/)preforkd\/(dist|src)\//.test(file)
const isOfPackage = ({ file }: Frame) => file.includes('/node_modules/')

/**
 * Formats the frames, innermost first. Frames of Node.js and preforkd are omitted unless there are
 * no others. If there are too many, the app's frames take priority over those of packages.
 */
export function tellFrames(frames: readonly Frame[]): string[] {
  const told =
    [
      frames.filter((frame) => !isNode(frame) && !isOurs(frame)),
      frames.filter((frame) => !isOurs(frame)),
    ].find(({ length }) => length > 0) ?? frames
  const own = told.filter((frame) => !isOfPackage(frame))
  const chosen = new Set([...own, ...told].slice(0, mostFrames))
  return told.filter((frame) => chosen.has(frame)).map(frameText)
}

/**
 * Names the innermost frame and, if that is not the app's own, the app frame that called it. The
 * text follows the word "in".
 */
export function guiltyOf(stack: readonly string[]): string {
  const [first = ''] = stack
  const own = stack.find((frame) => !frame.includes('/node_modules/') && !frame.includes('node:'))
  return own === undefined || own === first ? first : `${first}, called by ${own}`
}

function frameText({ name, file, line, column }: Frame): string {
  const at = `${pathOf(file)}:${line}:${column}`
  const text = escapeUnseen(name === '' ? at : `${name} (${at})`)
  return text.length <= longest ? text : `...${text.slice(-longest)}`
}

function pathOf(file: string): string {
  if (!file.startsWith('file:')) return file
  try {
    return fileURLToPath(file)
  } catch {
    return file
  }
}
