/**
 * Tests from the Node.js suite that intentionally have a different result under preforkd, with the
 * reasons. The other suites have no exceptions.
 */

import type { Suite } from './suites.js'

interface IntentionalDifference {
  readonly reason: string
  /** The file names, without the `test-` prefix and the extension. */
  readonly tests: readonly string[]
  /** Limits the exception to one way of serving, as in `Suite`. By default it applies to both. */
  readonly by?: Suite['by']
}

const intentionalDifferences: readonly IntentionalDifference[] = [
  {
    reason: 'counts the listeners of a socket: a kid has two of its own for its end',
    tests: ['http-connect'],
  },
  {
    reason: 'an app that throws ends no kid: its request is answered with 500',
    tests: [
      'http-exceptions',
      'http2-compat-write-early-hints-invalid-argument-type',
      'http2-compat-write-early-hints-invalid-argument-value',
    ],
  },
  {
    reason: "keepAliveTimeout is an option of preforkd, and counts for the server's own",
    tests: [
      'http-keep-alive-timeout',
      'http-server-headers-timeout-keepalive',
      'http-server-request-timeout-keepalive',
    ],
  },
  {
    reason:
      "sockets are the kid's: highWaterMark, an option of the server for its sockets, is not looked at",
    tests: ['http-server-options-highwatermark'],
    by: 'http',
  },
  {
    reason:
      'a server without a listener for requests lets them wait for ever; preforkd answers 404',
    tests: ['http-set-timeout-server', 'https-set-timeout-server'],
  },
  {
    reason: 'a request with more than one Host is refused with 400, as RFC 9112 has it',
    tests: ['http-server-multiheaders', 'http-server-multiheaders2'],
  },
  {
    reason:
      'an offer to go on in another version of HTTP is not taken: its request is answered as a plain one',
    tests: ['http-upgrade-advertise'],
  },
  {
    reason: 'forks a cluster, but a program in a kid is told that it is one of a cluster itself',
    tests: [
      'net-listen-exclusive-random-ports',
      'net-socket-constructor',
      'tls-ticket-cluster',
      'net-listen-twice',
      'http-server-drop-connections-in-cluster',
      'net-listen-handle-in-cluster-1',
    ],
  },
  {
    reason: 'looks at an internal property of a server that listens',
    tests: ['net-listen-invalid-port', 'net-server-keepalive', 'net-server-nodelay'],
  },
  {
    reason: "looks at the internal timer of a server that listens: a handler's server does not",
    tests: ['http-server-async-dispose', 'http-server-close-destroy-timeout'],
    by: 'http',
  },
  {
    reason: 'replaces a part of Node.js before its module is loaded, but the preload has loaded it',
    tests: [
      'http-parser-lazy-loaded',
      'tls-clientcertengine-unsupported',
      'tls-keyengine-unsupported',
    ],
  },
  {
    reason: 'listens twice on one port by reusePort: the parent opens it once, and kids share it',
    tests: ['net-reuseport'],
  },
  {
    reason: 'collects garbage right after a response: a kid keeps the last request for up to 1 s',
    tests: ['http-server-keepalive-req-gc'],
  },
  {
    reason: 'expects the end of a server within one turn of the event loop: it comes 2 ms later',
    tests: ['http2-allow-http1'],
  },
]

/**
 * Returns why a test (path and name) is expected to differ, or undefined if the difference is a
 * defect.
 */
export function exceptionReason({ name, by: servedBy }: Suite, test: string): string | undefined {
  const file = /\/test-([^/]+)\.m?js(:|$)/.exec(test)?.[1] ?? ''
  if (name !== 'node') return undefined
  return intentionalDifferences.find(
    ({ tests, by = servedBy }) => by === servedBy && tests.includes(file),
  )?.reason
}
