/** The `slowAfter` option, for the slow request log. */

import type { OptionDefinitions } from '../option-definition.js'
import { durationOrOffKind } from '../option-kinds.js'

export const slowRequestOptionDefinitions = {
  slowAfter: {
    kind: durationOrOffKind,
    default: 'off',
    description:
      'Log each HTTP or SCGI request that takes longer than this, together with what its kid is doing (Linux).',
    consumers: ['parent', 'kid'],
  },
} satisfies OptionDefinitions
