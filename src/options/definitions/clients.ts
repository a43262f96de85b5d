/** Options for client connections: timeouts, keep-alive and limits. */

import { choiceKind, durationOrOff, integerKind } from '../kinds.js'
import { requestLimits } from '../request-limits.js'
import { handlersOnly, type Rows } from '../row.js'

const needsRequestProtocol = {
  options: { protocol: ['http', 'scgi'] },
  why: 'an app sets the timeouts of its own server, and a plain connection has no requests',
} as const

const needsHttp = {
  options: { protocol: ['http'] },
  why: 'it applies only to HTTP handler modules, and an app sets keepAliveTimeout on its own server',
} as const

export const clientOptionDefinitions = {
  firstByteTimeout: {
    kind: durationOrOff,
    default: '30s',
    // In many protocols the server sends first.
    plainDefault: 'off',
    meaning: 'Close a connection if the client sends nothing for this long after connecting.',
    readers: ['kid'],
    excludes: [handlersOnly],
  },
  headersTimeout: {
    kind: durationOrOff,
    default: requestLimits.headersTimeout,
    plainDefault: 'off',
    meaning: 'Timeout for receiving the request headers (http, scgi).',
    readers: ['kid'],
    needs: needsRequestProtocol,
  },
  requestTimeout: {
    kind: durationOrOff,
    default: requestLimits.requestTimeout,
    defaultDescription: '1m, plus 1s for every 500 bytes received',
    plainDefault: 'off',
    meaning: 'Timeout for receiving a whole request (http, scgi).',
    readers: ['kid'],
    needs: needsRequestProtocol,
  },
  sendTimeout: {
    kind: durationOrOff,
    default: requestLimits.sendTimeout,
    plainDefault: 'off',
    meaning:
      'Close a connection if the client reads none of its response for this long (http, scgi).',
    readers: ['kid'],
    needs: needsRequestProtocol,
  },
  keepAliveTimeout: {
    kind: durationOrOff,
    default: requestLimits.keepAliveTimeout,
    plainDefault: 'off',
    meaning:
      'How long an idle keep-alive connection stays open; 950s by default for local and PROXY protocol clients, so that proxies close first; off disables keep-alive (http).',
    readers: ['kid'],
    needs: needsHttp,
  },
  drainGrace: {
    kind: durationOrOff,
    defaultDescription: 'keepAliveTimeout, at most half of stopTimeout; 1 s in a stop',
    meaning:
      'How long a draining kid keeps idle connections open, so that the next response can send Connection: close (http).',
    readers: ['kid'],
    needs: needsHttp,
    shorterThan: { option: 'stopTimeout', why: 'the grace period is part of that time' },
  },
  maxParked: {
    kind: integerKind(1, 100_000),
    default: 10_000,
    meaning:
      'Maximum number of idle keep-alive connections per kid, if it has enough file descriptors (http).',
    readers: ['kid'],
    needs: needsHttp,
  },
  maxDetached: {
    kind: integerKind(0, 100_000),
    default: 1_000,
    appDefaultDescription: 'no limit',
    meaning:
      'Maximum number of detached connections per kid. For app, it is a limit only if you set it.',
    readers: ['kid'],
    excludes: [handlersOnly],
  },
  skipGone: {
    kind: choiceKind(['on', 'off']),
    // nginx does the same (status 499), and so does unicorn with check_client_connection.
    default: 'on',
    plainDefault: 'off',
    appDefaultDescription: 'only GET requests in an overload',
    meaning:
      'Whether to skip a connection whose client disconnected while it was queued. For app, GET requests are skipped during an overload unless you set off.',
    readers: ['kid'],
    excludes: [handlersOnly],
  },
  allowHalfOpen: {
    kind: choiceKind(['auto', 'on', 'off']),
    default: 'auto',
    meaning:
      "When the client closes its side, keep the socket open while the handler's promise is pending (auto), until the handler closes it (on), or not at all (off).",
    readers: ['kid'],
    needs: {
      options: { handler: 'any', protocol: ['tcp'] },
      why: 'HTTP and SCGI define their own half-close behavior, and an app sets it on its own server',
    },
  },
  tcpKeepAlive: {
    kind: durationOrOff,
    default: 'off',
    meaning: 'Idle time after which the kernel sends TCP keepalive probes.',
    readers: ['kid'],
    excludes: [handlersOnly],
  },
} satisfies Rows
