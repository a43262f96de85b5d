/** Finds the last error that an app has thrown or printed in its output lines. */

import { unescape as decodePercent } from 'node:querystring'
import {
  noListenReport,
  sourceLocationPattern,
  startFailurePrefix,
} from '../../protocol/kid-settings.js'
import { sanitizeLine } from './sanitize.js'

/** An error in a kid's output. */
export interface AppError {
  /** One sanitized line of limited length. */
  readonly message: string
  /**
   * - `reported`: preforkd's own kid has explained why it cannot start;
   * - `error`: the line looks like an error;
   * - `guess`: any other line on stderr, or a line with an error keyword on stdout.
   */
  readonly kind: 'reported' | 'error' | 'guess'
  /** When the line was read, from `performance.now()`. */
  readonly readAt: number
}

/** One line of output, sanitized and without colors. */
interface Line {
  readonly stream: 'stdout' | 'stderr'
  readonly text: string
}

const maxMessageLength = 1_000
/** For this long, an error is not replaced by a guess such as "shutting down". */
const followUpWindowMs = 1_000

/**
 * Lines that follow an error but are not one: stack frames, inspected objects, Node's footer and
 * warnings.
 */
const detailPattern =
  /^(\s|[\]})]+[,;]?$|\d+: 0x|Node\.js v\d|\(node:\d+\) |\(Use `node |Emitted 'error' event |Debugger |For help, see: )/
/** Node.js underlines the source line of an uncaught exception, and prints the error next. */
const caretUnderlinePattern = /^\s*\^+$/
/** The name of an error class with its message, or the level of a text logger. */
const errorLabelPattern =
  /(Error|Exception)( \[\w+\])?:|\b(ERROR|FATAL)\b|(^|[\s[])([Ee]rror|[Ff]atal|panic)[:\]]|^Uncaught /
const errorKeywordPattern =
  /(error|exception)\b|\b(fatal|fail(ed|ure|s)?|cannot|can't|could not|couldn't|unable|refused|denied|missing|invalid|required|must|timed out|not (found|set|defined))\b/i
const errorLevelPattern = /^([56]0|err|error|fatal|crit|critical|alert|emerg)$/i
/** A prefilter before JSON.parse, because most log records of a busy app are not errors. */
const errorLevelField = /"level": ?"?([56]0|err|fatal|crit|alert|emerg)/i

export class LastErrorFinder {
  /** Undefined if nothing looked like an error so far. */
  error: AppError | undefined
  #followsUnderline = false

  add(line: Line, now: number): void {
    if (this.error?.kind === 'reported') {
      this.error = withSyntaxErrorLocation(this.error, line)
      return
    }
    const parsedError = this.#parseErrorLine(line)
    if (parsedError === undefined) return
    const isFollowUp =
      parsedError.kind === 'guess' &&
      this.error?.kind === 'error' &&
      now - this.error.readAt < followUpWindowMs
    if (isFollowUp) return
    this.error = { kind: parsedError.kind, message: truncate(parsedError.message), readAt: now }
  }

  #parseErrorLine({ stream, text }: Line): Omit<AppError, 'readAt'> | undefined {
    const isStderr = stream === 'stderr'
    if (isStderr && text.startsWith(startFailurePrefix)) {
      return {
        kind: 'reported',
        message: withAppError(text.slice(startFailurePrefix.length), this.error?.message),
      }
    }
    if (text.startsWith('{"') && text.includes('"level":')) {
      const message = errorLevelField.test(text) ? findErrorInLogRecord(text) : undefined
      return message === undefined ? undefined : { kind: 'error', message }
    }
    const start = text.slice(0, maxMessageLength)
    const isUncaught = isStderr && this.#followsUnderline
    if (isStderr) this.#followsUnderline = caretUnderlinePattern.test(text)
    if (detailPattern.test(start) || caretUnderlinePattern.test(start)) return undefined
    if (isUncaught || errorLabelPattern.test(start)) return { kind: 'error', message: text }
    if (errorKeywordPattern.test(start))
      return { kind: isStderr ? 'error' : 'guess', message: text }
    return isStderr ? { kind: 'guess', message: text } : undefined
  }
}

/** After `connect().then(listen).catch(console.error)`, the app's last line has the reason. */
function withAppError(report: string, lastLine: string | undefined): string {
  if (lastLine === undefined) return report
  return report.replace(noListenReport, () => `${noListenReport}; it last printed: ${lastLine}`)
}

/** A kid cannot report where a syntax error in an ES module is: Node.js only prints that. */
function withSyntaxErrorLocation(error: AppError, { stream, text }: Line): AppError {
  const { message } = error
  if (stream !== 'stderr' || !message.includes('SyntaxError') || /, at \/.+:\d+$/.test(message))
    return error
  const [, location] = sourceLocationPattern.exec(text.slice(0, maxMessageLength)) ?? []
  if (location === undefined) return error
  const path = text.includes('file://') ? decodePercent(location) : location
  return { ...error, message: `${message}, at ${sanitizeLine(path, 'strip')}` }
}

/** The message of a pino, bunyan or winston JSON record, if its level is error or above. */
function findErrorInLogRecord(text: string): string | undefined {
  try {
    const { level, msg, message, err, error } = JSON.parse(text)
    if (!errorLevelPattern.test(String(level))) return undefined
    const parts = [msg ?? message, (err ?? error)?.message]
      .filter((part): part is string => typeof part === 'string' && part !== '')
      .map((part) => sanitizeLine(part.trim().split('\n', 1)[0] ?? '', 'strip'))
    return [...new Set(parts)].join(': ') || text
  } catch {
    return text
  }
}

function truncate(message: string): string {
  return message.length > maxMessageLength ? `${message.slice(0, maxMessageLength)}...` : message
}
