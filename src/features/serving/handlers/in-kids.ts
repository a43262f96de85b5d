/** Loads a handler module and calls it with a socket for each connection. */

import { KidError } from '../../../common/errors.js'
import type { KidFeature, KidService } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import type { Handler, Kid, LoadedModule } from '../../../kid/runtime/handler/handler.js'
import type { BuiltinKidTarget } from '../../../options/serve-target.js'
import type { KidSettings } from '../../../protocol/kid-settings.js'
import { isHttpHandler } from '../sockets/detect-http-handler.js'
import { createLossWarner } from '../sockets/lost-response.js'
import { createDebugLogger, type HalfOpen, SocketConnection } from '../sockets/socket-connection.js'
import { loadModule, requireDefaultFunction } from './load.js'
import { withResetOnFailure } from './reset-on-failure.js'

type HandlerModuleTarget = Extract<BuiltinKidTarget, { kind: 'handler' }>

export function attach(kid: KidProcess): KidFeature | undefined {
  const { serves } = kid.startupInfo.settings
  return serves.kind === 'handler' ? { serve: () => serveModule(kid, serves) } : undefined
}

/** Loads the handler module. Throws KidError with a one-line message. */
async function serveModule(
  kid: KidProcess,
  { path, protocol }: HandlerModuleTarget,
): Promise<KidService> {
  const { allowHalfOpen, firstByteTimeout, resetOnFailure, tcpKeepAlive, logLevel } =
    kid.startupInfo.settings
  const { connectionTimeout, killedAfter } = kid.startupInfo.settings
  const module = await loadModule(path)
  const protocolFeature = kid.features.find(
    (feature) => feature.createProtocolHandler !== undefined,
  )
  if (protocolFeature === undefined && protocol !== 'tcp')
    throw new KidError(`this build of preforkd does not support ${protocol}`)
  const protocolHandler = (await protocolFeature?.createProtocolHandler?.(module, path)) ?? {
    handler: requireDefaultFunction(module, path) as Handler,
  }
  // Only a hint, because the names of its parameters prove nothing.
  if (protocolFeature === undefined && isHttpHandler(protocolHandler.handler)) {
    kid.handle.log.warn(
      { event: 'preforkd.handler.protocol_mismatch' },
      `handler ${path} takes (req, res), but will get TCP sockets: for HTTP, add --protocol http`,
    )
  }
  const { handler, server, end } = protocolHandler
  const handling = {
    handler: await kid.wrapWithFeatures(
      resetOnFailure === 'on' ? withResetOnFailure(handler) : handler,
      protocolHandler,
    ),
    // In HTTP and SCGI, a client that half-closes still expects the response.
    halfOpen: protocolFeature === undefined ? resolveHalfOpen(allowHalfOpen, module) : 'on',
    logDebug: createDebugLogger(logLevel),
    tcpKeepAlive,
    ...(protocolFeature === undefined && {
      warnOfLoss: createLossWarner(),
      hasConnectionTimeout: (connectionTimeout ?? killedAfter) !== undefined,
      expectsFirstByte: firstByteTimeout !== undefined,
    }),
  } as const
  const serveConnection = (fd: number, kid: Kid) => new SocketConnection(fd, kid, handling, server)
  const { httpKindOfListener } = protocolHandler
  return {
    serve: serveConnection,
    end,
    hooks: module,
    ...(httpKindOfListener && { httpKindOfListener }),
  }
}

/** For plain TCP, the module's `allowHalfOpen` export overrides the option. */
function resolveHalfOpen(
  option: KidSettings['allowHalfOpen'],
  { allowHalfOpen }: LoadedModule,
): HalfOpen {
  if (allowHalfOpen === undefined) return option
  return allowHalfOpen ? 'on' : 'off'
}
