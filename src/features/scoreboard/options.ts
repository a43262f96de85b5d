/** The `slowAfter` option, for the slow request log. */

import { durationOrOff } from '../../options/kinds.js'
import { addOptions, type Of } from '../../options/registry.js'
import type { Rows } from '../../options/row.js'

export const slowRequestOptionDefinitions = {
  slowAfter: {
    kind: durationOrOff,
    default: 'off',
    meaning:
      'Log HTTP and SCGI requests that take longer than this, with what their kid is doing (Linux).',
    readers: ['parent', 'kid'],
  },
} satisfies Rows

declare module '../../options/registry.js' {
  interface AllRows extends Of<typeof slowRequestOptionDefinitions> {}
}

addOptions(slowRequestOptionDefinitions, 'logFile')

declare module '../../protocol/kid-settings.js' {
  interface KidSettings {
    /** The descriptor of the kid's scoreboard entry file; undefined if it has none. */
    readonly cardFd?: number
    /** The offset of a worker's entry in that file. */
    readonly cardOffset?: number
  }
}
