/** Serves SCGI for a handler module that exports a request handler. */

import type { KidFeature } from '../../kid/life/feature.js'
import type { OwnKid } from '../../kid/life/own-kid.js'
import { functionOf } from '../handlers/load.js'
import { type Produce, serveScgi } from './handler.js'
import { limitsOf } from './limits.js'

export function attach({ inheritance }: OwnKid): KidFeature {
  return {
    speak: async (module, path) => {
      const produce = functionOf(module, path) as Produce
      return { handler: serveScgi(produce, limitsOf(inheritance.settings)) }
    },
  }
}
