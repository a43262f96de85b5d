/** Options for kids whose memory grows. */

import type { OptionDefinitions } from '../option-definition.js'
import { choiceKind, sizeOrOffKind } from '../option-kinds.js'

export const memoryOptionDefinitions = {
  maxRss: {
    kind: sizeOrOffKind,
    default: 'off',
    description: 'A kid with this much resident memory is replaced as soon as it is idle.',
    consumers: ['parent'],
  },
  killRss: {
    kind: sizeOrOffKind,
    default: 'off',
    description: 'A kid with more resident memory is killed, even while it is busy or blocked.',
    consumers: ['parent'],
  },
  leakGuard: {
    kind: choiceKind(['on', 'off']),
    default: 'on',
    description:
      'Whether a kid that keeps growing is replaced before it runs out of heap or memory, and the log names the code that leaks.',
    consumers: ['parent', 'kid'],
  },
} satisfies OptionDefinitions
