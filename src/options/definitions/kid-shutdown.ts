/** The `kidShutdown` option: whether kids may stop the server. */

import type { OptionDefinitions } from '../option-definition.js'
import { choiceKind } from '../option-kinds.js'

export const kidShutdownOptionDefinitions = {
  kidShutdown: {
    kind: choiceKind(['on', 'off']),
    defaultDescription: 'on, but off if kids run as another user',
    description: 'Whether a kid may stop the whole server.',
    consumers: ['parent'],
  },
} satisfies OptionDefinitions
