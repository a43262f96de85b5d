/** Options of the accept round: slots, timeouts and overload behavior. */

import { UsageError } from '../../common/errors.js'
import { type OptionDefinitions, serverOptionConflict } from '../option-definition.js'
import {
  choiceKind,
  durationKind,
  durationOrNeverKind,
  durationOrOffKind,
  integerKind,
  type OptionKind,
  throwInvalidValue,
} from '../option-kinds.js'

/** The maximum size of `overloadReply`. It fits into any socket send buffer. */
const MAX_REPLY_BYTES = 4096

const overloadReplyKind: OptionKind<string, string> = {
  placeholder: 'TEXT',
  parse(input, label) {
    if (typeof input !== 'string') return throwInvalidValue(label, 'text', input)
    if (input.toLowerCase() === 'http') return 'http'
    const length = Buffer.byteLength(input)
    if (length >= 1 && length <= MAX_REPLY_BYTES) return input
    throw new UsageError(`${label} must be from 1 to ${MAX_REPLY_BYTES} bytes long, not ${length}`)
  },
  format: (value) => JSON.stringify(value),
  fromText: decodeEscapes,
  isVerbatim: true,
}

/**
 * Decodes the escapes `\r`, `\n`, `\t` and `\\`, because line breaks are hard to write in a shell
 * or a unit file.
 */
export function decodeEscapes(text: string): string {
  const escapes: Readonly<Record<string, string>> = { r: '\r', n: '\n', t: '\t', '\\': '\\' }
  return text.replace(/\\([rnt\\])/g, (_, letter: string) => escapes[letter] as string)
}

export const acceptOptionDefinitions = {
  slots: {
    kind: integerKind(1, 10_000),
    default: 1,
    // Such apps are written for a single process that handles many requests concurrently.
    appDefault: 100,
    appDefaultDescription: '100, but no hard limit',
    autoDescription: '1, but a soft limit of 100 for app',
    description: 'Maximum number of concurrent connections per kid.',
    consumers: ['core', 'kid'],
    excludedBy: [serverOptionConflict],
  },
  pick: {
    kind: choiceKind(['warm', 'fair']),
    default: 'warm',
    autoDescription: 'warm, but kids take turns at new sticky sessions',
    description:
      'Which of the least loaded kids gets the next connection: the most recently used (warm) or the least recently used (fair).',
    consumers: ['core'],
  },
  maxOrders: {
    kind: integerKind(1, 10_000),
    defaultDescription: 'no limit',
    description:
      'Maximum number of unanswered accept orders per listener. The classic round is maxOrders 1 with lateAfter never.',
    consumers: ['core', 'kid'],
    excludedBy: [serverOptionConflict],
  },
  lateAfter: {
    kind: durationOrNeverKind,
    // An answer takes well under 1 ms.
    default: '5ms',
    description:
      'If a kid does not answer an accept order within this time, other kids are ordered instead.',
    consumers: ['core', 'kid'],
    shorterThan: {
      option: 'acceptTimeout',
      reason: 'an order must count as late before its kid is killed',
    },
  },
  standingOrders: {
    kind: choiceKind(['on', 'off']),
    default: 'on',
    description:
      'When all kids are busy and connections are waiting, send kids their next accept orders in advance.',
    consumers: ['core'],
    excludedBy: [serverOptionConflict],
  },
  overload: {
    kind: choiceKind(['graceful', 'abrupt']),
    default: 'graceful',
    description:
      'When all slots are in use, let connections wait (graceful) or close them (abrupt).',
    consumers: ['core', 'kid'],
    excludedBy: [serverOptionConflict],
  },
  queueOrder: {
    kind: choiceKind(['adaptive', 'adaptive-all', 'fifo']),
    default: 'adaptive',
    description:
      'In graceful overload, serve the newest GET, HEAD or OPTIONS request first while clients are giving up (adaptive), the newest of any method (adaptive-all), or always the oldest (fifo).',
    consumers: ['core', 'kid'],
    excludedBy: [serverOptionConflict],
  },
  shedAfter: {
    kind: durationOrOffKind,
    default: 'off',
    autoDescription: 'only an outage sheds',
    description:
      'Load shedding: in graceful overload, close connections that have waited longer than this.',
    consumers: ['core', 'kid'],
    excludes: [
      {
        options: ['overload'],
        reason: 'abrupt closes connections immediately, so none ever waits',
      },
    ],
    excludedBy: [serverOptionConflict],
  },
  overloadReply: {
    kind: overloadReplyKind,
    defaultDescription: 'nothing',
    description:
      'What to send before a connection is shed: `http` for a 503 with Retry-After, or any other text.',
    consumers: ['parent'],
    excludedBy: [serverOptionConflict],
  },
  acceptTimeout: {
    kind: durationKind,
    // As in the essay that describes the classic round.
    default: '1s',
    defaultDescription: '1s, but hangTimeout for blocked kids',
    description: 'A kid that does not answer an order within this time is killed.',
    consumers: ['core'],
  },
  readyTimeout: {
    kind: durationKind,
    // For comparison: pm2 uses 3 s, and puma 60 s.
    default: '10s',
    appDefaultDescription: 'no limit',
    autoDescription: '10s, but no limit for app',
    description: 'A kid that does not start within this time is killed.',
    consumers: ['core', 'kid'],
  },
  connectionTimeout: {
    kind: durationOrOffKind,
    default: 'off',
    description: 'Maximum time that a connection may hold its slot.',
    consumers: ['core', 'kid'],
    excludedBy: [serverOptionConflict],
  },
  hangTimeout: {
    kind: durationOrOffKind,
    // Same as gunicorn.
    default: '30s',
    defaultDescription: '30s, but kids with one slot are only logged',
    description:
      'A kid whose event loop is blocked for this long is killed. Until then it gets no new connections, but keeps those that it has.',
    consumers: ['core'],
    excludedBy: [serverOptionConflict],
  },
  stopTimeout: {
    kind: durationKind,
    // Same as gunicorn and puma.
    default: '30s',
    description: 'Timeout for a graceful shutdown; after it, the remaining kids are killed.',
    consumers: ['core', 'kid'],
  },
  leaveTimeout: {
    kind: durationKind,
    default: '30s',
    defaultDescription: 'same as stopTimeout if that is set, else 30s',
    description:
      'How long a replaced kid may take to drain its connections. If memory is low, it may be ended once stopTimeout has passed.',
    consumers: ['core', 'kid'],
  },
  stopDelay: {
    kind: durationOrOffKind,
    default: 'off',
    description:
      'Keep serving for this long before a graceful shutdown while reporting not ready, so that load balancers can deregister the server.',
    consumers: ['parent'],
    isIgnoredByCheck: true,
  },
} satisfies OptionDefinitions
