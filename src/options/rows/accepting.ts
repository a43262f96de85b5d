/** Options of the accept round: how many connections kids get, how long each step may take, and what happens in overload. */

import { UsageError } from '../../errors.js'
import {
  choice,
  duration,
  durationOrNever,
  durationOrOff,
  integer,
  type Kind,
  refuse,
} from '../kinds.js'
import { notOfServers, type Rows } from '../row.js'

/** The largest reply, in bytes. It fits every socket buffer. */
const MAX_REPLY = 4096

const reply: Kind<string, string> = {
  placeholder: 'TEXT',
  read(given, called) {
    if (typeof given !== 'string') return refuse(called, 'text', given)
    if (given.toLowerCase() === 'http') return 'http'
    const length = Buffer.byteLength(given)
    if (length >= 1 && length <= MAX_REPLY) return given
    throw new UsageError(`${called} must be from 1 to ${MAX_REPLY} bytes long, not ${length}`)
  },
  write: (value) => JSON.stringify(value),
  fromText: decodeLineEnds,
  isVerbatim: true,
}

/** Decodes \r, \n, \t and \\ in a text, because line ends are hard to write in a shell or a service file. */
export function decodeLineEnds(text: string): string {
  const ends: Readonly<Record<string, string>> = { r: '\r', n: '\n', t: '\t', '\\': '\\' }
  return text.replace(/\\([rnt\\])/g, (_, letter: string) => ends[letter] as string)
}

export const acceptingRows = {
  slots: {
    kind: integer(1, 10_000),
    default: 1,
    // Such programs are written for one process that waits for many things at once.
    appDefault: 100,
    meaning:
      'How many connections a kid serves at once. For app, it is a limit only if you set it.',
    readers: ['core', 'kid'],
    excludedBy: [notOfServers],
  },
  pick: {
    kind: choice(['warm', 'fair']),
    default: 'warm',
    meaning:
      'Which of the least loaded kids comes first: the one idle for the shortest time (warm) or the longest (fair).',
    readers: ['core'],
  },
  maxOrders: {
    kind: integer(1, 10_000),
    usually: 'no limit',
    meaning:
      'How many orders to accept may be open at once for a listener; 1 is the classic round.',
    readers: ['core', 'kid'],
    excludedBy: [notOfServers],
  },
  lateAfter: {
    kind: durationOrNever,
    // An answer takes well under 1 ms.
    default: '5ms',
    meaning: 'After this time without an answer, an order no longer holds up its listener.',
    readers: ['core', 'kid'],
    shorterThan: { option: 'acceptTimeout', why: 'an order is late before its kid is killed' },
  },
  standingOrders: {
    kind: choice(['on', 'off']),
    default: 'on',
    meaning:
      'If every kid is busy and connections wait, give kids their next orders ahead of time.',
    readers: ['core'],
    excludedBy: [notOfServers],
  },
  overload: {
    kind: choice(['graceful', 'abrupt']),
    default: 'graceful',
    meaning: 'If every slot is taken, let connections wait (graceful) or close them (abrupt).',
    readers: ['core', 'kid'],
    excludedBy: [notOfServers],
  },
  queueOrder: {
    kind: choice(['adaptive', 'fifo']),
    default: 'adaptive',
    meaning:
      'In graceful overload, serve the newest HTTP request first while clients are giving up (adaptive), or always the oldest (fifo).',
    readers: ['core', 'kid'],
    excludedBy: [notOfServers],
  },
  shedAfter: {
    kind: durationOrOff,
    default: 'off',
    meaning: 'In graceful overload, close connections that have waited longer than this.',
    readers: ['core', 'kid'],
    excludes: [
      { options: ['overload'], why: 'abrupt closes at once, so nothing waits to be shed' },
    ],
    excludedBy: [notOfServers],
  },
  overloadReply: {
    kind: reply,
    usually: 'nothing',
    meaning:
      'What a connection gets before it is shed: `http` for a 503 with Retry-After, or any other text.',
    readers: ['parent'],
    excludedBy: [notOfServers],
  },
  acceptTimeout: {
    kind: duration,
    // The value of the essay.
    default: '1s',
    usually: '1s, but hangTimeout for kids that block',
    meaning: 'A kid that does not answer an order within this time is killed.',
    readers: ['core'],
  },
  readyTimeout: {
    kind: duration,
    // pm2 has 3 s, and puma 60 s.
    default: '10s',
    meaning:
      'A kid that is not up within this time after its spawn is killed. For app, it is a limit only if you set it.',
    readers: ['core', 'kid'],
  },
  connectionTimeout: {
    kind: durationOrOff,
    default: 'off',
    meaning: 'A connection may hold its slot this long.',
    readers: ['core', 'kid'],
    excludedBy: [notOfServers],
  },
  hangTimeout: {
    kind: durationOrOff,
    // The value of gunicorn.
    default: '30s',
    usually: '30s, but kids with one slot are only named in the log',
    meaning:
      'A kid whose event loop does not turn for this long is killed. Until then it gets no orders, and finishes what it has.',
    readers: ['core'],
    excludedBy: [notOfServers],
  },
  stopTimeout: {
    kind: duration,
    // The value of gunicorn and puma.
    default: '30s',
    meaning: 'A graceful stop may take this long; then kids are killed.',
    readers: ['core', 'kid'],
  },
  leaveTimeout: {
    kind: duration,
    default: '30s',
    usually: 'as stopTimeout',
    meaning:
      'How long a kid that is replaced may take to finish its connections. After stopTimeout it ends early if memory is short.',
    readers: ['core', 'kid'],
  },
  stopDelay: {
    kind: durationOrOff,
    default: 'off',
    meaning:
      'How long the server goes on before a graceful stop, so that balancers learn of it: it says that it is not ready.',
    readers: ['parent'],
    isForServing: true,
  },
} satisfies Rows
