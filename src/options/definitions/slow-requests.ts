/** The `slowAfter` option, for the slow request log. */

import type { OptionDefinitions } from '../option-definition.js'
import { durationOrOffKind } from '../option-kinds.js'

export const slowRequestOptionDefinitions = {
  slowAfter: {
    kind: durationOrOffKind,
    default: 'off',
    description:
      'Log HTTP and SCGI requests that take longer than this, with what their kid is doing (Linux).',
    consumers: ['parent', 'kid'],
  },
} satisfies OptionDefinitions
