/**
 * Explains in one sentence why a program failed before it listened. Node's own stack trace is
 * mostly internals.
 */

import { fileURLToPath } from 'node:url'
import { firstLine, KidError } from '../../../errors.js'
import { complain } from '../../../kid/life/live.js'
import { whyMark } from '../../../protocol/kid-settings.js'
import { whyNotLoaded } from '../../handlers/failures.js'

/** Matches a stack frame, and captures its file and line. */
const frame = /^ +at (?:.*\()?((?:file:\/\/)?\/.+?):(\d+):\d+\)?$/
/** Matches stack frames of Node.js and preforkd, which the user cannot fix. */
const ofOthers = /^ +at .*(node:internal\/|preforkd\/dist\/)/

/** Reports startup failures of the program until the returned function is called. */
export function complainOf(program: string): () => void {
  const onError = (error: unknown) => {
    // The program handles uncaught exceptions itself.
    if (process.listenerCount('uncaughtException') > 0) return
    if (process.hasUncaughtExceptionCaptureCallback()) return
    const explained = whyNotLoaded(error)
    // A stack trace would add nothing here.
    if (explained !== undefined) complain(new KidError(`${program} failed to load: ${explained}`))
    const why = `${program} failed: ${firstLine(error)}${placeOf(error)}`
    process.stderr.write(`${whyMark}${why}\n`)
  }
  // The kid does not keep the event loop alive before the program listens, so `beforeExit` means
  // that the program has finished.
  const onEnd = () => {
    const why = 'exited without calling listen(), and exports neither an app nor a function'
    complain(new KidError(`${program} ${why}`))
  }
  process.on('uncaughtExceptionMonitor', onError)
  process.once('beforeExit', onEnd)
  return () => {
    process.off('uncaughtExceptionMonitor', onError)
    process.off('beforeExit', onEnd)
  }
}

/**
 * Returns `, at FILE:LINE` for the user's frame. Also strips internal frames from `error.stack`.
 */
function placeOf(error: unknown): string {
  if (!(error instanceof Error) || typeof error.stack !== 'string') return ''
  const lines = error.stack.split('\n').filter((line) => !ofOthers.test(line))
  error.stack = lines.join('\n')
  const frames = lines.map((line) => frame.exec(line)).filter((found) => found !== null)
  const [, file = '', line] =
    frames.find(([, path = '']) => !path.includes('/node_modules/')) ?? frames[0] ?? []
  if (file === '') return ''
  return `, at ${file.startsWith('file:') ? fileURLToPath(file) : file}:${line}`
}
