/** The `messages` option, for messages between a server and its kids. */

import type { OptionDefinitions } from '../option-definition.js'
import { choiceKind } from '../option-kinds.js'

export const messageOptionDefinitions = {
  messages: {
    kind: choiceKind(['on', 'off']),
    default: 'off',
    appDefault: 'on',
    description: 'Whether the parent and its kids can exchange messages (IPC).',
    consumers: ['parent', 'kid'],
    excludes: [
      {
        options: ['program', 'server'],
        reason: 'only Node.js kids and custom kids can receive messages',
      },
    ],
  },
} satisfies OptionDefinitions
