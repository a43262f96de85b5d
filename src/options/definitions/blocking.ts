/** Defines the option `blocking`. */

import { choiceKind } from '../kinds.js'
import type { Rows } from '../row.js'

export const blockingOptionDefinitions = {
  blocking: {
    kind: choiceKind(['on', 'off']),
    default: 'off',
    meaning:
      'Whether the handler uses blocking I/O: it gets a BlockingConnection, and serves one connection at a time.',
    readers: ['kid'],
    needs: {
      options: { handler: 'any', protocol: ['tcp', 'scgi'] },
      why: 'apps and HTTP in Node.js need the event loop',
    },
    excludes: [
      {
        options: ['firstByteTimeout'],
        why: "timers cannot run while the handler blocks, so set the connection's own timeout",
      },
      {
        options: ['hangTimeout'],
        why: 'a blocking handler always blocks the event loop, so set connectionTimeout instead',
      },
      {
        options: ['allowHalfOpen', 'tcpKeepAlive', 'maxDetached'],
        why: 'it applies only to non-blocking handlers',
      },
    ],
  },
} satisfies Rows
