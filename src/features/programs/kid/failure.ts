/** Says in one sentence why a program has failed before it listened. Node.js shows a trace, much of it of its own insides. */

import { fileURLToPath } from 'node:url'
import { firstLine, KidError } from '../../../errors.js'
import { complain } from '../../../kid/life/live.js'
import { whyMark } from '../../../protocol/kid-settings.js'
import { whyNotLoaded } from '../../handlers/failures.js'

/** A line of a trace: a file, a line and a column. */
const frame = /^ +at (?:.*\()?((?:file:\/\/)?\/.+?):(\d+):\d+\)?$/
/** Lines of a trace that nobody can mend who writes programs. */
const ofOthers = /^ +at .*(node:internal\/|preforkd\/dist\/)/

/** Says why the program has failed, until the function is called that this returns. */
export function complainOf(program: string): () => void {
  const onError = (error: unknown) => {
    // The program goes on.
    if (process.listenerCount('uncaughtException') > 0) return
    if (process.hasUncaughtExceptionCaptureCallback()) return
    const explained = whyNotLoaded(error)
    // A trace would add nothing.
    if (explained !== undefined) complain(new KidError(`${program} failed to load: ${explained}`))
    const why = `${program} failed: ${firstLine(error)}${placeOf(error)}`
    process.stderr.write(`${whyMark}${why}\n`)
  }
  // The kid keeps no event loop alive until its program has listened. So this comes if that has nothing left to do.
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

/** Where the user's code has thrown it. Leaves only lines in the trace that concern the user. */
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
