/** Defines the option `blocking`. */

import type { OptionDefinitions } from '../option-definition.js'
import { choiceKind } from '../option-kinds.js'

export const blockingOptionDefinitions = {
  blocking: {
    kind: choiceKind(['on', 'off']),
    default: 'off',
    description:
      'Whether the handler uses blocking I/O: it gets a BlockingConnection, and serves one connection at a time.',
    consumers: ['kid'],
    requiredOptions: {
      options: { handler: 'any', protocol: ['tcp', 'scgi'] },
      reason: 'apps and HTTP in Node.js need the event loop',
    },
    excludes: [
      {
        options: ['firstByteTimeout'],
        reason: "timers cannot run while the handler blocks, so set the connection's own timeout",
      },
      {
        options: ['hangTimeout'],
        reason: 'a blocking handler always blocks the event loop, so set connectionTimeout instead',
      },
      {
        options: ['allowHalfOpen', 'maxDetached'],
        reason: 'it applies only to non-blocking handlers',
      },
    ],
  },
} satisfies OptionDefinitions
