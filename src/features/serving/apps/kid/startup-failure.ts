/**
 * Explains in one sentence why an app failed before it listened. Node's own stack trace is
 * mostly internals.
 */

import { fileURLToPath } from 'node:url'
import { KidError, summarizeError } from '../../../../common/errors.js'
import { exitWithStartupError } from '../../../../kid/lifecycle/startup.js'
import { sourceLocationPattern, startFailurePrefix } from '../../../../protocol/kid-settings.js'
import { explainLoadError } from '../../handlers/load-errors.js'

/** Matches a stack frame, and captures its file and line. */
const framePattern = /^ +at (?:.*\()?((?:file:\/\/)?\/.+?):(\d+):\d+\)?$/
/** Matches stack frames of Node.js and preforkd, which the user cannot fix. */
const internalFramePattern = /^ +at .*(node:internal\/|preforkd\/dist\/)/

/** Reports startup failures of the app until the returned function is called. */
export function reportStartupFailures(entryPath: string, describeEnd: () => string): () => void {
  const onError = (error: unknown) => {
    // The app handles uncaught exceptions itself.
    if (process.listenerCount('uncaughtException') > 0) return
    if (process.hasUncaughtExceptionCaptureCallback()) return
    const explanation = explainLoadError(error)
    // A stack trace would add nothing here.
    if (explanation !== undefined)
      exitWithStartupError(new KidError(`${entryPath} failed to load: ${explanation}`))
    const reason = `${entryPath} failed: ${summarizeError(error)}${errorLocation(error)}`
    process.stderr.write(`${startFailurePrefix}${reason}\n`)
  }
  // The kid does not keep the event loop alive before the app listens, so `beforeExit` means
  // that the app has finished.
  const onEnd = () => exitWithStartupError(new KidError(`${entryPath} ${describeEnd()}`))
  process.on('uncaughtExceptionMonitor', onError)
  process.on('beforeExit', onEnd)
  return () => {
    process.off('uncaughtExceptionMonitor', onError)
    process.off('beforeExit', onEnd)
  }
}

/**
 * Returns `, at FILE:LINE` for the user's frame. Also strips internal frames from `error.stack`.
 */
function errorLocation(error: unknown): string {
  if (!(error instanceof Error) || typeof error.stack !== 'string') return ''
  const lines = error.stack.split('\n').filter((line) => !internalFramePattern.test(line))
  error.stack = lines.join('\n')
  // The frames of a syntax error lead to the file that imports the broken one. Node.js prints the
  // real location next, and the parent adds it.
  if (error instanceof SyntaxError && sourceLocationPattern.test(lines[0] ?? '')) return ''
  const frames = lines.map((line) => framePattern.exec(line)).filter((match) => match !== null)
  const [, file = '', line] =
    frames.find(([, path = '']) => !path.includes('/node_modules/')) ?? frames[0] ?? []
  if (file === '') return ''
  return `, at ${file.startsWith('file:') ? fileURLToPath(file) : file}:${line}`
}
