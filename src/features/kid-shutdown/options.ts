/** The `kidShutdown` option: whether kids may stop the server. */

import { choice } from '../../options/kinds.js'
import { addOptions, type Of } from '../../options/registry.js'
import type { Rows } from '../../options/row.js'

export const shutdownRows = {
  kidShutdown: {
    kind: choice(['on', 'off']),
    defaultDescription: 'on, but off if kids run as another user',
    meaning: 'Whether a kid may stop the whole server.',
    readers: ['parent'],
  },
} satisfies Rows

declare module '../../options/registry.js' {
  interface AllRows extends Of<typeof shutdownRows> {}
}

addOptions(shutdownRows, 'scheduling')
