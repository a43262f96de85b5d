/** Loads a handler module and calls it with a socket for each connection. */

import { KidError } from '../../errors.js'
import type { Handler, Kid, LoadedModule } from '../../kid/kernel/handler/handler.js'
import type { KidFeature, Serving } from '../../kid/life/feature.js'
import type { OwnKid } from '../../kid/life/own-kid.js'
import type { OwnServes } from '../../options/serves.js'
import type { KidSettings } from '../../protocol/kid-settings.js'
import { functionOf, loadModule } from './load.js'
import { type HalfOpen, SocketConnection, tellerOf } from './sockets/socket-connection.js'

type ServesModule = Extract<OwnServes, { kind: 'handler' }>

export function attach(kid: OwnKid): KidFeature | undefined {
  const { serves } = kid.inheritance.settings
  return serves.kind === 'handler' ? { serve: () => serveModule(kid, serves) } : undefined
}

/** Loads the handler module. Throws KidError with a one-line message. */
async function serveModule(kid: OwnKid, { path, protocol }: ServesModule): Promise<Serving> {
  const { allowHalfOpen, tcpKeepAlive, logLevel } = kid.inheritance.settings
  const module = await loadModule(path)
  const speaker = kid.features.find((feature) => feature.speak !== undefined)
  if (speaker === undefined && protocol !== 'tcp')
    throw new KidError(`this build of preforkd does not support ${protocol}`)
  const spoken = (await speaker?.speak?.(module, path)) ?? {
    handler: functionOf(module, path) as Handler,
  }
  const { server, end } = spoken
  const handling = {
    handler: await kid.behindFeatures(spoken.handler, spoken),
    // In HTTP and SCGI, a client that half-closes still expects the response.
    halfOpen: speaker === undefined ? halfOpenOf(allowHalfOpen, module) : 'on',
    tell: tellerOf(logLevel),
    tcpKeepAlive,
  } as const
  const serve = (fd: number, kid: Kid) => new SocketConnection(fd, kid, handling, server)
  const { httpAt } = spoken
  return { serve, end, hooks: module, ...(httpAt && { httpAt }) }
}

/** For plain TCP, the module's `allowHalfOpen` export overrides the option. */
function halfOpenOf(
  given: KidSettings['allowHalfOpen'],
  { allowHalfOpen }: LoadedModule,
): HalfOpen {
  if (allowHalfOpen === undefined) return given
  return allowHalfOpen ? 'on' : 'off'
}
