/** Reports what happens in a server to its log and to its event listeners. */

import type { EventEmitter } from 'node:events'
import type { Logger } from 'pino'
import type { EventLogger } from '../../common/log-events.js'
import type { Options } from '../../options/registry.js'
import type { OutputLine } from '../kids/kid-output.js'
import { logError } from './error-logging.js'
import type { PreforkerEvents, PublicEvent } from './events.js'
import { type Log, type OpenLog, wrapExternalLogger } from './log.js'
import type { LogLine } from './log-lines.js'
import { createOutputLogger, outputLogLine } from './output-record.js'

const pinoTraceLevel = 10

export class Reporter {
  readonly log: Log
  readonly #emitter: EventEmitter<PreforkerEvents>
  #outputLogger: Logger | undefined
  #hasReportedHiddenRecord = false

  /**
   * Opens the log, unless the options supply a logger.
   * @throws UsageError if the log file cannot be opened safely
   */
  constructor(emitter: EventEmitter<PreforkerEvents>, options: Options, openLog: OpenLog) {
    const { log, name } = options
    this.#emitter = emitter
    this.log = log === undefined ? openLog(options) : wrapExternalLogger(log, name)
  }

  /** The logger for preforkd's own lines. */
  get logger(): EventLogger {
    return this.log.logger
  }

  /** Checked for every order and status line, because the level may change at any time. */
  get isTracing(): boolean {
    const { logger } = this.log
    // A user's logger may have custom levels, with other numbers and without `trace`.
    return logger.levelVal <= pinoTraceLevel && typeof logger.trace === 'function'
  }

  hasListeners(name: keyof PreforkerEvents): boolean {
    return this.#emitter.listenerCount(name) > 0
  }

  /** Writes a line to the log. */
  write([level, fields, text]: LogLine): void {
    this.logger[level](fields, text)
  }

  /** Writes a line of a kid's output. It takes the current options, which a reload may change. */
  writeOutput(kid: number, line: OutputLine, { name, log, policies }: Options): void {
    if (line.bytes !== undefined && this.log.writeRaw !== undefined) {
      this.log.writeRaw(line.stream, line.bytes)
      return
    }
    const isOwnLog = log === undefined
    const [level, fields, text] = outputLogLine(kid, line, name, this.log.hasColors, isOwnLog)
    this.#outputLogger ??= createOutputLogger(this.log.logger)
    // A user's logger needs only the levels from debug to error.
    if (typeof this.#outputLogger[level] === 'function') this.#outputLogger[level](fields, text)
    else this.#outputLogger[level === 'trace' ? 'debug' : 'error'](fields, text)
    if ((level === 'debug' || level === 'trace') && isOwnLog && policies.reportsHiddenRecords)
      this.#reportIfHidden(kid, level)
  }

  /** Under `node`, the record would appear. It stays hidden, because it may hold secrets. */
  #reportIfHidden(kid: number, level: 'debug' | 'trace'): void {
    if (this.#hasReportedHiddenRecord || this.logger.isLevelEnabled(level)) return
    this.#hasReportedHiddenRecord = true
    this.logger.info(
      { event: 'log.records_hidden', kid },
      `log records of the app are hidden: set logLevel to ${level} to see them`,
    )
  }

  /** Emits an event. If a listener throws or rejects, the error is logged and ignored. */
  emit(...[name, ...payload]: PublicEvent): void {
    for (const listener of this.#emitter.rawListeners(name)) {
      const onError = (err: unknown) =>
        logError(this.logger, 'parent.event_listener_failed', `a listener of '${name}' failed`, err)
      try {
        const result: unknown = Reflect.apply(listener, this.#emitter, payload)
        if (result instanceof Promise) result.catch(onError)
      } catch (err) {
        onError(err)
      }
    }
  }
}
