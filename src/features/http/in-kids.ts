/** Serves HTTP for a handler module that exports an app. */

import type { KidFeature } from '../../kid/life/feature.js'
import type { OwnKid } from '../../kid/life/own-kid.js'
import { givenLimit } from '../../options/request-limits.js'
import { httpLimits } from './limits/limits.js'
import { whoSeeServers } from './notes.js'
import { prepareHttp } from './server/http-service.js'
import { httpKindOf, protocolsOf } from './server/kinds.js'

export function attach({ inheritance }: OwnKid): KidFeature {
  const { settings } = inheritance
  const given = {
    headersTimeout: givenLimit(settings, 'headersTimeout'),
    requestTimeout: givenLimit(settings, 'requestTimeout'),
    sendTimeout: givenLimit(settings, 'sendTimeout'),
    keepAliveTimeout: givenLimit(settings, 'keepAliveTimeout'),
  }
  return {
    speak: async (module, path) => {
      const limits = { ...httpLimits(given), drainGrace: settings.drainGrace ?? 0 }
      const service = await prepareHttp(module, path, limits)
      await service.ready()
      for (const see of whoSeeServers) see(service.server, true)
      return {
        ...service,
        protocols: protocolsOf(service.server),
        httpAt: (listener) => httpKindOf(service.server, listener, settings),
      }
    },
  }
}
