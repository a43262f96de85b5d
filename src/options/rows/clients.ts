/** Options for the connections of a handler module: how long a client may take. */

import { choice, durationOrOff, integer } from '../kinds.js'
import { requestLimits } from '../request-limits.js'
import { onlyOfHandlers, type Rows } from '../row.js'

const requests = {
  options: { protocol: ['http', 'scgi'] },
  why: 'in a plain connection, preforkd cannot tell where a request begins',
} as const

const nextRequests = {
  options: { protocol: ['http'] },
  why: 'only HTTP keeps a connection for the next request',
} as const

export const clientRows = {
  firstByteTimeout: {
    kind: durationOrOff,
    default: '30s',
    // In many protocols the server speaks first.
    plainDefault: 'off',
    meaning:
      'If a client sends nothing for this long after it has connected, its connection is closed.',
    readers: ['kid'],
    excludes: [onlyOfHandlers],
  },
  headersTimeout: {
    kind: durationOrOff,
    default: requestLimits.headersTimeout,
    plainDefault: 'off',
    meaning: 'The head of a request may take this long to arrive (http, scgi).',
    readers: ['kid'],
    needs: requests,
  },
  requestTimeout: {
    kind: durationOrOff,
    default: requestLimits.requestTimeout,
    usually: '1m, and 1s more for every 500 bytes that come',
    plainDefault: 'off',
    meaning: 'A whole request may take this long to arrive (http, scgi).',
    readers: ['kid'],
    needs: requests,
  },
  sendTimeout: {
    kind: durationOrOff,
    default: requestLimits.sendTimeout,
    plainDefault: 'off',
    meaning:
      'If a client takes nothing of its response for this long, its connection is closed (http, scgi).',
    readers: ['kid'],
    needs: requests,
  },
  keepAliveTimeout: {
    kind: durationOrOff,
    default: requestLimits.keepAliveTimeout,
    plainDefault: 'off',
    meaning:
      'How long an idle connection is kept for its next request: 650s by default if its client is near by; off closes it at once (http).',
    readers: ['kid'],
    needs: nextRequests,
  },
  drainGrace: {
    kind: durationOrOff,
    usually: 'keepAliveTimeout, at most half of stopTimeout; 1 s in a stop',
    meaning:
      "How long a leaving kid keeps its idle connections, so that a client's next response can announce the end (http).",
    readers: ['kid'],
    needs: nextRequests,
    shorterThan: { option: 'stopTimeout', why: 'it is a part of it' },
  },
  maxParked: {
    kind: integer(1, 100_000),
    default: 10_000,
    meaning: 'How many idle connections a kid may keep, if it has enough descriptors (http).',
    readers: ['kid'],
    needs: nextRequests,
  },
  maxDetached: {
    kind: integer(0, 100_000),
    default: 1_000,
    meaning:
      'How many detached connections a kid may have. For app, it is a limit only if you set it.',
    readers: ['kid'],
    excludes: [onlyOfHandlers],
  },
  skipGone: {
    kind: choice(['on', 'off']),
    // nginx does the same (its status 499), and so does unicorn with check_client_connection.
    default: 'on',
    plainDefault: 'off',
    meaning:
      'Whether to skip a connection if its client has gone while it waited. For app, GET requests are skipped in an overload unless you set off.',
    readers: ['kid'],
    excludes: [onlyOfHandlers],
  },
  allowHalfOpen: {
    kind: choice(['auto', 'on', 'off']),
    default: 'auto',
    meaning:
      "If the client ends its side, keep ours open while the handler's promise is pending (auto), until the handler ends it (on), or not at all (off).",
    readers: ['kid'],
    needs: {
      options: { handler: 'any', protocol: ['tcp'] },
      why: 'HTTP and SCGI define what the end of a client means',
    },
  },
  tcpKeepAlive: {
    kind: durationOrOff,
    default: 'off',
    meaning: 'After this much silence, the kernel checks whether the client is still there.',
    readers: ['kid'],
    excludes: [onlyOfHandlers],
  },
} satisfies Rows
