/** Loads a handler module and calls it with a socket for each connection. */

import { KidError } from '../../../common/errors.js'
import type { KidFeature, KidService } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import type { Serve } from '../../../kid/runtime/contract.js'
import type { Handler, LoadedModule } from '../../../kid/runtime/handler/handler.js'
import type { BuiltinKidTarget } from '../../../options/serve-target.js'
import type { KidSettings } from '../../../protocol/kid-settings.js'
import { withPendingWork } from '../pending-work/handler-work.js'
import type { HalfOpen } from '../sockets/connection-socket.js'
import { createLossWarner } from '../sockets/lost-response.js'
import {
  createDebugLogger,
  type HandlerConfig,
  SocketConnection,
} from '../sockets/socket-connection.js'
import { isHttpHandler } from './detect-http-handler.js'
import { loadModule, requireDefaultFunction } from './load.js'
import { withResetOnFailure } from './reset-on-failure.js'
import { TcpConnection, type TcpHandlerConfig } from './tcp-connection.js'

type HandlerModuleTarget = Extract<BuiltinKidTarget, { kind: 'handler' }>

export function attach(kid: KidProcess): KidFeature | undefined {
  const { serves } = kid.startupInfo.settings
  if (serves.kind !== 'handler') return undefined
  return { serve: () => withPendingWork(kid, () => serveModule(kid, serves)) }
}

/** Loads the handler module. Throws KidError with a one-line message. */
async function serveModule(
  kid: KidProcess,
  { path, protocol }: HandlerModuleTarget,
): Promise<KidService> {
  const { allowHalfOpen, firstByteTimeout, resetOnFailure, tcpKeepAlive, logLevel } =
    kid.startupInfo.settings
  const { connectionTimeout, killedAfter, socketTimeout } = kid.startupInfo.settings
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
  const resetsOnFailure = resetOnFailure === 'on'
  const config: HandlerConfig = {
    handler: await kid.wrapWithFeatures(
      resetsOnFailure ? withResetOnFailure(handler) : handler,
      protocolHandler,
    ),
    logDebug: createDebugLogger(logLevel),
    tcpKeepAlive,
  }
  const tcpConfig: TcpHandlerConfig = {
    ...config,
    halfOpen: resolveHalfOpen(allowHalfOpen, module),
    warnOfLoss: createLossWarner(),
    hasConnectionTimeout: (connectionTimeout ?? killedAfter) !== undefined,
    expectsFirstByte: firstByteTimeout !== undefined,
    resetsOnFailure,
    socketTimeoutMs: socketTimeout,
  }
  const serveConnection: Serve =
    protocolFeature === undefined
      ? (fd, kid) => new TcpConnection(fd, kid, tcpConfig)
      : (fd, kid) => new SocketConnection(fd, kid, config, server)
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
