/** Options for kids whose memory grows. */

import { choiceKind, sizeOrOff } from '../kinds.js'
import type { Rows } from '../row.js'

export const memoryOptionDefinitions = {
  maxRss: {
    kind: sizeOrOff,
    default: 'off',
    meaning: 'A kid with this much resident memory is replaced as soon as it is idle.',
    readers: ['parent'],
  },
  leakGuard: {
    kind: choiceKind(['on', 'off']),
    default: 'on',
    meaning:
      'Whether a kid that keeps growing is replaced before it runs out of heap or memory, and the log names the code that leaks.',
    readers: ['parent', 'kid'],
  },
} satisfies Rows
