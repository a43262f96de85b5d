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

/** The highest value of `slots`. */
export const maxSlots = 10_000

export const acceptOptionDefinitions = {
  slots: {
    kind: integerKind(1, maxSlots),
    default: 1,
    // Such apps are written for a single process that handles many requests concurrently.
    appDefault: 100,
    appDefaultDescription: '100, but no hard limit',
    autoDescription: '1, but a soft limit of 100 for an app',
    description:
      'How many connections a kid serves at a time. By default, a kid that runs an app may exceed its 100 slots, but kids with fewer connections are preferred. With program, the default pool has several slots per kid, and runs 16 programs at a time, or two per core if that is more.',
    consumers: ['core', 'kid'],
    excludedBy: [serverOptionConflict],
  },
  pick: {
    kind: choiceKind(['warm', 'fair']),
    default: 'warm',
    autoDescription: 'warm, but new sticky sessions go to the kids in turn',
    description:
      'Which of the least loaded kids gets the next connection: the most recently used (warm) or the least recently used (fair). After a failure, a kid takes turns with the others, so a script that reconnects right after a 500 may reach another kid.',
    consumers: ['core'],
  },
  maxOrders: {
    kind: integerKind(1, 10_000),
    defaultDescription: 'no limit',
    description:
      'The parent orders a kid to accept each connection. This is how many such orders may be unanswered at a time, per listener. For the classic preforking behavior, in which the parent waits for each answer, set this to 1 and lateAfter to never.',
    consumers: ['core', 'kid'],
    excludedBy: [serverOptionConflict],
  },
  lateAfter: {
    kind: durationOrNeverKind,
    // An answer takes well under 1 ms.
    default: '5ms',
    description:
      'If a kid does not answer an order to accept a connection within this time, the parent gives the order to other kids.',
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
      'When all kids are busy and connections are waiting, whether the parent sends each kid its next order to accept in advance.',
    consumers: ['core'],
    excludedBy: [serverOptionConflict],
  },
  overload: {
    kind: choiceKind(['graceful', 'abrupt']),
    default: 'graceful',
    description:
      'What happens to new connections when all slots are in use: they wait (graceful), or they are closed (abrupt).',
    consumers: ['core', 'kid'],
    excludedBy: [serverOptionConflict],
  },
  queueOrder: {
    kind: choiceKind(['adaptive', 'adaptive-all', 'fifo']),
    default: 'adaptive',
    description:
      'Which waiting request is served first in a graceful overload. While clients are giving up, adaptive serves the newest GET, HEAD or OPTIONS request first, and adaptive-all the newest request of any method. With fifo, the oldest request always comes first.',
    consumers: ['core', 'kid'],
    excludedBy: [serverOptionConflict],
  },
  shedAfter: {
    kind: durationOrOffKind,
    default: 'off',
    autoDescription: 'off, except in an outage',
    description:
      'Load shedding: in a graceful overload, close connections that have waited longer than this. By default, waiting connections are closed only in an outage, when the server has had no kid for 10 s and a new one has failed to start.',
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
      'What to send to a client before load shedding closes its connection: `http` for a 503 with Retry-After, or any other text, which is sent as it is.',
    consumers: ['parent'],
    excludedBy: [serverOptionConflict],
  },
  acceptTimeout: {
    kind: durationKind,
    // As in the essay that describes the classic round.
    default: '1s',
    defaultDescription: '1s, but hangTimeout for blocked kids',
    description:
      'A kid is killed if it does not answer an order to accept a connection within this time. If its event loop is blocked, hangTimeout applies instead. If it is stopped by a signal, it is killed only once clients wait that no other kid can accept, and one copy only after hangTimeout. Neither exception applies if you set this option, or set lateAfter to never as in the classic round. Even then, a blocked kid is spared if it was ordered in place of a failing kid, or for the rest of a burst that it has accepted in part.',
    consumers: ['core'],
  },
  readyTimeout: {
    kind: durationKind,
    // For comparison: pm2 uses 3 s, and puma 60 s.
    default: '10s',
    appDefaultDescription: 'no limit',
    autoDescription: '10s, but usually no limit for an app',
    description: 'A kid that does not start within this time is killed.',
    consumers: ['core', 'kid'],
  },
  connectionTimeout: {
    kind: durationOrOffKind,
    default: 'off',
    description:
      'The longest time that a connection may occupy a slot of its kid. Time in which the kid waits for a CPU extends this limit, up to about tenfold.',
    consumers: ['core', 'kid'],
    excludedBy: [serverOptionConflict],
  },
  hangTimeout: {
    kind: durationOrOffKind,
    // Same as gunicorn.
    default: '30s',
    defaultDescription: '30s, but kids with one slot are only logged',
    description:
      'A kid whose event loop is blocked for this long is killed. Until then, it gets no new connections, but keeps those that it has. Unless you set this option, a blocked kid that has one slot or runs programs is only logged, and not killed.',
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
      'How long a kid that is being replaced, as in a reload, may take to finish its connections. An app that runs as one copy first keeps serving for up to this long, until its earlier work has ended. A kid that still has queued requests from an overload gets up to ten times as long. If there is no memory for another kid, a kid that has already had as long as stopTimeout is stopped early.',
    consumers: ['core', 'kid'],
  },
  stopDelay: {
    kind: durationOrOffKind,
    default: 'off',
    description:
      'Before a graceful shutdown, keep serving for this long but report that the server is not ready, so that load balancers can deregister it.',
    consumers: ['parent'],
    isIgnoredByCheck: true,
  },
} satisfies OptionDefinitions
