/** The `kidShutdown` option: whether kids may stop the server. */

import { choiceKind } from '../../options/kinds.js'
import { addOptions, type Of } from '../../options/registry.js'
import type { Rows } from '../../options/row.js'

export const kidShutdownOptionDefinitions = {
  kidShutdown: {
    kind: choiceKind(['on', 'off']),
    defaultDescription: 'on, but off if kids run as another user',
    meaning: 'Whether a kid may stop the whole server.',
    readers: ['parent'],
  },
} satisfies Rows

declare module '../../options/registry.js' {
  interface AllRows extends Of<typeof kidShutdownOptionDefinitions> {}
}

addOptions(kidShutdownOptionDefinitions, 'scheduling')
