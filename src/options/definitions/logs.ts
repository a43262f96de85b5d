/** Options for the server's log. */

import type { Logger } from 'pino'
import type { OptionDefinitions } from '../option-definition.js'
import { choiceKind, codeOnlyKind } from '../option-kinds.js'

function isLogger(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false
  const logger = value as Record<string, unknown>
  return ['child', 'debug', 'info', 'warn', 'error'].every(
    (key) => typeof logger[key] === 'function',
  )
}

const logLevels = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] as const

export const logOptionDefinitions = {
  logLevel: {
    kind: choiceKind(logLevels, 'LEVEL'),
    default: 'info',
    description:
      'The lowest level that is logged: trace, debug, info, warn, error, fatal or silent.',
    consumers: ['parent', 'kid'],
  },
  kidOutput: {
    kind: choiceKind(['log', 'raw']),
    default: 'log',
    description:
      "Whether each line of a kid's stdout and stderr becomes a log record, or is passed through unchanged.",
    consumers: ['parent'],
    excludedBy: [{ options: ['log'], reason: 'your own logger accepts only records' }],
    isIgnoredByCheck: true,
  },
  log: {
    kind: codeOnlyKind<Logger>('a pino logger', isLogger),
    description: 'A pino logger for the parent to use instead of its own.',
    consumers: ['parent'],
    isIgnoredByCheck: true,
  },
} satisfies OptionDefinitions
