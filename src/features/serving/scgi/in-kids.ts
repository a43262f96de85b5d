/** Serves SCGI for a handler module that exports a request handler. */

import type { KidFeature } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import { requireDefaultFunction } from '../handlers/load.js'
import { type Produce, serveScgi } from './handler.js'
import { scgiLimitsFromSettings } from './limits.js'

export function attach({ startupInfo }: KidProcess): KidFeature {
  return {
    createProtocolHandler: async (module, path) => {
      const produce = requireDefaultFunction(module, path) as Produce
      return { handler: serveScgi(produce, scgiLimitsFromSettings(startupInfo.settings)) }
    },
  }
}
