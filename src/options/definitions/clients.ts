/** Options for client connections: timeouts, keep-alive and limits. */

import { handlersOnlyConflict, type OptionDefinitions } from '../option-definition.js'
import { choiceKind, durationOrOffKind, integerKind } from '../option-kinds.js'
import { requestLimits } from '../request-limits.js'

const requiresRequestProtocol = {
  options: { protocol: ['http', 'scgi'] },
  reason: 'an app sets the timeouts of its own server, and a plain connection has no requests',
} as const

const requiresHttpProtocol = {
  options: { protocol: ['http'] },
  reason:
    'it applies only to HTTP handler modules, and an app sets keepAliveTimeout on its own server',
} as const

export const clientOptionDefinitions = {
  firstByteTimeout: {
    kind: durationOrOffKind,
    default: '30s',
    // In many protocols the server sends first.
    plainTcpDefault: 'off',
    description: 'Close a connection if the client sends nothing for this long after connecting.',
    consumers: ['kid'],
    excludes: [handlersOnlyConflict],
  },
  headersTimeout: {
    kind: durationOrOffKind,
    default: requestLimits.headersTimeout,
    plainTcpDefault: 'off',
    autoDescription: "the HTTP server's own, or 10s",
    description: 'Timeout for receiving the request headers (http, scgi).',
    consumers: ['kid'],
    requiredOptions: requiresRequestProtocol,
  },
  requestTimeout: {
    kind: durationOrOffKind,
    default: requestLimits.requestTimeout,
    defaultDescription: '1m, plus 1s for every 500 bytes received',
    plainTcpDefault: 'off',
    autoDescription: "the HTTP server's own, or 1m plus 1s per 500 bytes received",
    description: 'Timeout for receiving a whole request (http, scgi).',
    consumers: ['kid'],
    requiredOptions: requiresRequestProtocol,
  },
  sendTimeout: {
    kind: durationOrOffKind,
    default: requestLimits.sendTimeout,
    plainTcpDefault: 'off',
    autoDescription: '1m for http and scgi',
    description:
      'Close a connection if the client reads none of its response for this long (http, scgi).',
    consumers: ['kid'],
    requiredOptions: requiresRequestProtocol,
  },
  keepAliveTimeout: {
    kind: durationOrOffKind,
    default: requestLimits.keepAliveTimeout,
    plainTcpDefault: 'off',
    autoDescription:
      "the HTTP server's own, or 5s; 950s for local and PROXY protocol clients, so that proxies close first",
    description:
      'How long an idle keep-alive connection stays open; off disables keep-alive (http).',
    consumers: ['kid'],
    requiredOptions: requiresHttpProtocol,
  },
  drainGrace: {
    kind: durationOrOffKind,
    defaultDescription: 'keepAliveTimeout, at most half of stopTimeout; 1 s in a stop',
    description:
      'How long a draining kid keeps idle connections open, so that the next response can send Connection: close (http).',
    consumers: ['kid'],
    requiredOptions: requiresHttpProtocol,
    shorterThan: { option: 'stopTimeout', reason: 'the grace period is part of that time' },
  },
  maxParked: {
    kind: integerKind(1, 100_000),
    default: 10_000,
    description:
      'Maximum number of idle keep-alive connections per kid, if it has enough file descriptors (http).',
    consumers: ['kid'],
    requiredOptions: requiresHttpProtocol,
  },
  maxDetached: {
    kind: integerKind(0, 100_000),
    default: 1_000,
    appDefaultDescription: 'no limit',
    autoDescription: '1000, but no limit for app',
    description: 'Maximum number of detached connections per kid.',
    consumers: ['kid'],
    excludes: [handlersOnlyConflict],
  },
  skipGone: {
    kind: choiceKind(['on', 'off']),
    // nginx does the same (status 499), and so does unicorn with check_client_connection.
    default: 'on',
    plainTcpDefault: 'off',
    appDefaultDescription: 'only GET requests in an overload',
    autoDescription: 'on for http and scgi, off for tcp; for app, GET requests in an overload',
    description: 'Whether to skip a connection whose client disconnected while it was queued.',
    consumers: ['kid'],
    excludes: [handlersOnlyConflict],
  },
  allowHalfOpen: {
    kind: choiceKind(['auto', 'on', 'off']),
    default: 'auto',
    description:
      "When the client closes its side, keep the socket open while a stream is piped to it, or the handler's promise is pending and it does not listen for `close` (auto), until the handler closes it (on), or not at all (off).",
    consumers: ['kid'],
    requiredOptions: {
      options: { handler: 'any', protocol: ['tcp'] },
      reason:
        'HTTP and SCGI define their own half-close behavior, and an app sets it on its own server',
    },
  },
  resetOnFailure: {
    kind: choiceKind(['on', 'off']),
    default: 'off',
    description:
      'Whether to reset a TCP connection that its handler has not ended, as after a throw, a crash or a kill.',
    consumers: ['kid'],
    requiredOptions: {
      options: { handler: 'any', protocol: ['tcp'] },
      reason: 'it applies only to handlers of plain connections',
    },
  },
  tcpKeepAlive: {
    kind: durationOrOffKind,
    default: 'off',
    description: 'Idle time after which the kernel sends TCP keepalive probes.',
    consumers: ['kid'],
    excludes: [
      { options: ['kid', 'server'], reason: 'such a program accepts its own connections' },
    ],
  },
} satisfies OptionDefinitions
