/** Options for the server's log. */

import type { Logger } from 'pino'
import { UsageError } from '../../common/errors.js'
import type { OptionDefinitions } from '../option-definition.js'
import { choiceKind, describeValue, type OptionKind } from '../option-kinds.js'

function isLogger(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false
  const logger = value as Record<string, unknown>
  return ['child', 'debug', 'info', 'warn', 'error'].every(
    (key) => typeof logger[key] === 'function',
  )
}

/** Other libraries take `false`, a level or a path here, so the error names our options for those. */
const loggerKind: OptionKind<Logger, Logger> = {
  placeholder: undefined,
  parse(input, label) {
    if (isLogger(input)) return input as Logger
    throw new UsageError(
      `${label} must be a pino logger, not ${describeValue(input)}: the built-in log is set with logLevel and logFile, and logLevel: 'silent' turns it off`,
    )
  },
  format: () => 'a pino logger',
}

/** The values of `logLevel`. */
export const logLevels = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] as const

export const logOptionDefinitions = {
  logLevel: {
    kind: choiceKind(logLevels, 'LEVEL'),
    default: 'info',
    autoDescription: "info, with one notice if that hides an app's records",
    description:
      'The lowest level that is logged: trace, debug, info, warn, error, fatal or silent.',
    consumers: ['parent', 'kid'],
  },
  kidOutput: {
    kind: choiceKind(['log', 'raw', 'inherit']),
    default: 'log',
    description:
      "Whether each line of a kid's stdout and stderr becomes a log record, or is passed through unchanged. With inherit, kids write directly to the parent's stdout.",
    consumers: ['parent'],
    excludedBy: [{ options: ['log'], reason: 'your own logger accepts only records' }],
    isIgnoredByCheck: true,
  },
  log: {
    kind: loggerKind,
    description: 'A pino logger for the parent to use instead of its own.',
    consumers: ['parent'],
    isIgnoredByCheck: true,
  },
} satisfies OptionDefinitions
