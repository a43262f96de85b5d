/** Serves HTTP for a handler module that exports an app. */

import type { KidFeature } from '../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../kid/lifecycle/kid-process.js'
import { explicitLimit } from '../../options/request-limits.js'
import { httpLimits } from './limits/limits.js'
import { prepareHttp } from './server/http-service.js'
import { serverHooks } from './server/server-hooks.js'
import { alpnProtocols, httpKindOf } from './server/server-kinds.js'

export function attach({ inheritance }: KidProcess): KidFeature {
  const { settings } = inheritance
  const explicitLimits = {
    headersTimeout: explicitLimit(settings, 'headersTimeout'),
    requestTimeout: explicitLimit(settings, 'requestTimeout'),
    sendTimeout: explicitLimit(settings, 'sendTimeout'),
    keepAliveTimeout: explicitLimit(settings, 'keepAliveTimeout'),
  }
  return {
    createProtocolHandler: async (module, path) => {
      const limits = { ...httpLimits(explicitLimits), drainGrace: settings.drainGrace ?? 0 }
      const service = await prepareHttp(module, path, limits)
      await service.ready()
      for (const hook of serverHooks) hook(service.server, true)
      return {
        ...service,
        protocols: alpnProtocols(service.server),
        httpKindAt: (listener) => httpKindOf(service.server, listener, settings),
      }
    },
  }
}
