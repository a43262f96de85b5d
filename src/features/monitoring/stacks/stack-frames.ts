/** Filters and formats the stack frames of a kid. Pure. */

import { fileURLToPath } from 'node:url'
import { escapeInvisibleCharacters } from '../../../parent/kids/sanitize.js'

/** One stack frame. */
export interface StackFrame {
  /** Empty for an anonymous function. */
  readonly name: string
  /** The file's URL or path, or whatever name the script has. */
  readonly file: string
  /** Lines and columns start at 1. */
  readonly line: number
  readonly column: number
}

const maxFrames = 20
/** Frames are truncated, because a kid chooses its own function names. */
const maxFrameLength = 300

const isNodeFrame = ({ file }: StackFrame) => file === '' || file.startsWith('node:')
/** A heap profile ignores `sourceURL`, and has the descriptor that the kid's bundle came from. */
const isPreforkdFrame = ({ file }: StackFrame) =>
  /(^|\/)preforkd\/(dist|src)\/|\/proc\/self\/fd\/\d+$/.test(file)
const isRuntimeFrame = (frame: StackFrame) => isNodeFrame(frame) || isPreforkdFrame(frame)
const isPackageFrame = ({ file }: StackFrame) => file.includes('/node_modules/')

/**
 * Formats the frames, innermost first. Frames of Node.js and preforkd are omitted unless there are
 * no others. If there are too many, the app's frames take priority over those of packages.
 */
export function formatFrames(frames: readonly StackFrame[]): string[] {
  const candidates =
    [
      frames.filter((frame) => !isRuntimeFrame(frame)),
      frames.filter((frame) => !isPreforkdFrame(frame)),
    ].find(({ length }) => length > 0) ?? frames
  const appFrames = candidates.filter((frame) => !isPackageFrame(frame))
  const chosen = new Set([...appFrames, ...candidates].slice(0, maxFrames))
  return candidates.filter((frame) => chosen.has(frame)).map(formatFrame)
}

/** Stands in place of the innermost frame, so that every reader of a stack gets the warning. */
const lateStackNote = '(in native code or idle; the frames below ran next)'

/**
 * Formats the frames that ran after the moment in question. Those of Node.js and preforkd alone,
 * such as `processTimers`, tell nothing about that moment.
 */
export function formatLateFrames(frames: readonly StackFrame[]): string[] {
  return frames.every(isRuntimeFrame) ? [] : [lateStackNote, ...formatFrames(frames)]
}

/** Whether the event loop has only just called into JavaScript, as it does in an idle kid. */
export function isEventLoopEntry(frames: readonly StackFrame[]): boolean {
  return frames.length === 1 && frames.every(isRuntimeFrame)
}

/**
 * Names the innermost frame and, if that is not the app's own, the app frame that called it. The
 * text follows the word "in".
 */
export function describeBlockingFrame(stack: readonly string[]): string {
  const [first = '', ...rest] = stack
  // A blocked kid is not idle.
  if (first === lateStackNote) return `native code, and went on in ${describeBlockingFrame(rest)}`
  const appFrame = stack.find(
    (frame) => !frame.includes('/node_modules/') && !frame.includes('node:'),
  )
  return appFrame === undefined || appFrame === first ? first : `${first}, called by ${appFrame}`
}

/**
 * Names the app's innermost frame, or else the best of the others. A frame without a name is often
 * a callback, so it is followed by its nearest caller in the app that has one.
 */
export function describeAppFrame(frames: readonly StackFrame[]): string {
  const appFrames = frames.filter((frame) => !isRuntimeFrame(frame) && !isPackageFrame(frame))
  const [first] = appFrames
  if (first === undefined) return formatFrames(frames)[0] ?? ''
  const named = appFrames.find(({ name }) => name !== '') ?? first
  return [...new Set([first, named])].map(formatFrame).join(', called by ')
}

function formatFrame({ name, file, line, column }: StackFrame): string {
  const location = `${urlToPath(file)}:${line}:${column}`
  const text = escapeInvisibleCharacters(name === '' ? location : `${name} (${location})`)
  return text.length <= maxFrameLength ? text : `...${text.slice(-maxFrameLength)}`
}

function urlToPath(file: string): string {
  if (!file.startsWith('file:')) return file
  try {
    return fileURLToPath(file)
  } catch {
    return file
  }
}
