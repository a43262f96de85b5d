/** The `messages` option, for messages between a server and its kids. */

import { choiceKind } from '../../options/kinds.js'
import { addOptions, type Of } from '../../options/registry.js'
import type { Rows } from '../../options/row.js'

export const messageOptionDefinitions = {
  messages: {
    kind: choiceKind(['on', 'off']),
    default: 'off',
    appDefault: 'on',
    meaning: 'Whether the parent and its kids can exchange messages (IPC).',
    readers: ['parent', 'kid'],
    excludes: [
      {
        options: ['program', 'server'],
        why: 'only Node.js kids and custom kids can receive messages',
      },
    ],
  },
} satisfies Rows

declare module '../../options/registry.js' {
  interface AllRows extends Of<typeof messageOptionDefinitions> {}
}

addOptions(messageOptionDefinitions, 'chdir')

declare module '../../protocol/kid-settings.js' {
  interface KidSettings {
    /** The descriptors of the message pipes. */
    readonly messagesInFd?: number
    readonly messagesOutFd?: number
  }
}
