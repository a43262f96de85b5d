/** Options for kids whose memory grows. */

import type { OptionDefinitions } from '../option-definition.js'
import { choiceKind, sizeOrOffKind } from '../option-kinds.js'

export const memoryOptionDefinitions = {
  maxRss: {
    kind: sizeOrOffKind,
    default: 'off',
    description:
      'A kid whose resident memory exceeds this size is replaced, even while it is busy. It then has leaveTimeout to finish its connections.',
    consumers: ['parent'],
  },
  killRss: {
    kind: sizeOrOffKind,
    default: 'off',
    description:
      'A kid whose resident memory exceeds this size is killed, even while it is busy or blocked.',
    consumers: ['parent'],
  },
  leakGuard: {
    kind: choiceKind(['on', 'off']),
    default: 'on',
    description:
      'Whether to replace a kid whose memory keeps growing before it runs out of heap or memory, and to log which code leaks.',
    consumers: ['parent', 'kid'],
  },
} satisfies OptionDefinitions
