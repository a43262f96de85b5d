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
  socketTimeout: {
    kind: durationOrOffKind,
    default: 'off',
    description:
      'Close a connection on which no data has moved in either direction for this long (tcp).',
    consumers: ['kid'],
    requiredOptions: {
      options: { handler: 'any', protocol: ['tcp'] },
      reason: 'HTTP and SCGI have their own timeouts, and an app sets them on its own server',
    },
  },
  headersTimeout: {
    kind: durationOrOffKind,
    default: requestLimits.headersTimeout,
    plainTcpDefault: 'off',
    autoDescription: 'the setting of your HTTP server, or 10s',
    description: 'Timeout for receiving the request headers (http, scgi).',
    consumers: ['kid'],
    requiredOptions: requiresRequestProtocol,
  },
  requestTimeout: {
    kind: durationOrOffKind,
    default: requestLimits.requestTimeout,
    defaultDescription: '1m, plus 1s for every 500 bytes received',
    plainTcpDefault: 'off',
    autoDescription: 'the setting of your HTTP server, or 1m plus 1s per 500 bytes received',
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
      'the setting of your HTTP server, or 5s; 950s for local and PROXY protocol clients, so that proxies close first',
    description:
      'How long an idle keep-alive connection stays open (http). With off, keep-alive is disabled.',
    consumers: ['kid'],
    requiredOptions: requiresHttpProtocol,
  },
  drainGrace: {
    kind: durationOrOffKind,
    defaultDescription: 'keepAliveTimeout, at most half of stopTimeout; 1 s in a stop',
    description:
      'How long a kid that is shutting down keeps an idle keep-alive connection open, so that it can answer one more request with Connection: close (http). For an app, the default is that of a keepAliveTimeout of 5s, and a value that you set ends at half of the timeout of the drain.',
    consumers: ['kid'],
    requiredOptions: {
      options: requiresHttpProtocol.options,
      alternative: 'app',
      reason: 'it applies only to HTTP handler modules and to apps',
    },
    shorterThan: { option: 'stopTimeout', reason: 'the grace period is part of that time' },
  },
  maxParked: {
    kind: integerKind(1, 100_000),
    default: 10_000,
    description:
      'How many idle keep-alive connections a kid keeps open, provided that it has enough file descriptors (http).',
    consumers: ['kid'],
    requiredOptions: requiresHttpProtocol,
  },
  maxDetached: {
    kind: integerKind(0, 100_000),
    default: 1_000,
    appDefaultDescription: 'no limit',
    autoDescription: '1000, but no limit for an app',
    description:
      'How many detached connections a kid can have. These are long-lived connections, such as WebSockets, that no longer occupy a slot.',
    consumers: ['kid'],
    excludes: [handlersOnlyConflict],
  },
  skipGone: {
    kind: choiceKind(['on', 'off']),
    // nginx does the same (status 499), and so does unicorn with check_client_connection.
    default: 'on',
    plainTcpDefault: 'off',
    appDefaultDescription: 'only GET, HEAD and OPTIONS requests in an overload',
    autoDescription:
      'on for http and scgi, off for tcp; an app skips only GET, HEAD and OPTIONS requests and TLS handshakes, and only in an overload',
    description:
      'Whether to skip a connection, instead of serving it, if its client has disconnected while it was waiting. An HTTP or SCGI write, such as a POST, is skipped only in an overload, and unless you set on yourself, only if its client is known to have waited. Unless you set off, a request whose client gave up while no kid ran is skipped too, also by an app. With on, an app also skips connections that were reset before a kid accepted them.',
    consumers: ['kid'],
    excludes: [handlersOnlyConflict],
  },
  allowHalfOpen: {
    kind: choiceKind(['auto', 'on', 'off']),
    default: 'auto',
    description:
      "Whether the socket stays open for writing after the client has closed its side. With auto, it stays open while a stream is piped to it, or while the handler's promise is pending and the handler does not listen for `close`. With on, it stays open until the handler closes it. With off, it does not stay open.",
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
      'Whether the client gets a TCP reset if the handler has not ended the connection, as after a throw, a crash or a kill. The client can then tell a partial response from a complete one.',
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
