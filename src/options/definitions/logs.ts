/** Options for the server's log. */

import type { Logger } from 'pino'
import { choiceKind, codeOnly } from '../kinds.js'
import type { Rows } from '../row.js'

function isLogger(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false
  const logger = value as Record<string, unknown>
  return ['child', 'debug', 'info', 'warn', 'error'].every(
    (key) => typeof logger[key] === 'function',
  )
}

const levels = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] as const

export const logOptionDefinitions = {
  logLevel: {
    kind: choiceKind(levels, 'LEVEL'),
    default: 'info',
    meaning: 'The lowest level that is logged: trace, debug, info, warn, error, fatal or silent.',
    readers: ['parent', 'kid'],
  },
  kidOutput: {
    kind: choiceKind(['log', 'raw']),
    default: 'log',
    meaning:
      "Whether each line of a kid's stdout and stderr becomes a log record, or is passed through unchanged.",
    readers: ['parent'],
    excludedBy: [{ options: ['log'], why: 'your own logger accepts only records' }],
    isIgnoredByCheck: true,
  },
  log: {
    kind: codeOnly<Logger>('a pino logger', isLogger),
    meaning: 'A pino logger for the parent to use instead of its own.',
    readers: ['parent'],
    isIgnoredByCheck: true,
  },
} satisfies Rows
