/** The `maxRss` option, for kids whose memory grows. */

import { sizeOrOff } from '../../options/kinds.js'
import { addOptions, type Of } from '../../options/registry.js'
import type { Rows } from '../../options/row.js'

export const memoryOptionDefinitions = {
  maxRss: {
    kind: sizeOrOff,
    default: 'off',
    meaning: 'A kid with this much resident memory is replaced as soon as it is idle.',
    readers: ['parent'],
  },
} satisfies Rows

declare module '../../options/registry.js' {
  interface AllRows extends Of<typeof memoryOptionDefinitions> {}
}

addOptions(memoryOptionDefinitions, 'maxAge')
