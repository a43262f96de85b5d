/** Handles Upgrade and CONNECT requests. A declined Upgrade is served as an ordinary request. */

import type { IncomingMessage, Server } from 'node:http'
import type { Socket } from 'node:net'
import { type ErrorOrigin, forwardAppError } from '../../../kid/runtime/handler/app-errors.js'
import { isDrainAbortError, logDrainAbort } from '../../../kid/runtime/handler/drain-abort.js'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import { httpConnectionOf } from './connection.js'
import {
  isRequestComplete,
  measureRequestLength,
  serializeHead,
  withoutUpgradeHeaders,
} from './request-headers.js'
import { routerOf } from './request-router.js'
import { connectionEventName } from './server/server-kinds.js'

/**
 * The optional `upgrade` export of a module with `protocol: 'http'`, for WebSockets and the like.
 * To decline the upgrade, write nothing and return false, or a promise of false. The request is
 * then served as an ordinary one.
 */
export type Upgrade = (request: IncomingMessage, socket: Socket, head: Buffer, kid: Kid) => unknown

/**
 * Upgrades to other versions of HTTP. Clients such as `curl --http2` send these by default; one
 * that really needs the version would use ALPN.
 */
const httpVersionPattern = /^(h2c?|HTTP\/[\d.]+|TLS\/[\d.]+)$/i

/*
 * If a server has any `upgrade` listener, Node.js treats every Upgrade header as an upgrade and
 * detaches its parser. But a server may ignore the header (RFC 9110, 7.8). So a declined request is
 * unshifted into the socket without the header and parsed again.
 *
 * Since Node.js 26 the parser also reads the body, and keeps the socket until it is complete. So
 * only a complete request can be unshifted. For any other, `shouldUpgradeCallback` declines in
 * advance.
 */
const nodeParsesUpgradeBodies = Number.parseInt(process.versions.node, 10) >= 26

/**
 * Wraps `shouldUpgradeCallback`, so that Node.js treats an upgrade to another HTTP version as an
 * ordinary request if it could not be parsed again.
 */
export function declineHttpVersionUpgrades(
  server: Server & { shouldUpgradeCallback?: (request: IncomingMessage) => boolean },
): void {
  const originalCallback = server.shouldUpgradeCallback
  if (!nodeParsesUpgradeBodies || originalCallback === undefined) return
  server.shouldUpgradeCallback = (request) => {
    if (!originalCallback.call(server, request)) return false
    const connection = httpConnectionOf(request.socket)
    if (connection === undefined || !isHttpVersionUpgrade(request) || isRequestComplete(request))
      return true
    return !connection.isolate(request, measureRequestLength(request))
  }
}

/** Registers a module's `upgrade` export as the server's `upgrade` listener. */
export function addUpgradeListener(server: Server, upgrade: Upgrade): void {
  server.on('upgrade', async (request: IncomingMessage, socket: Socket, head: Buffer) => {
    const kid = httpConnectionOf(socket)?.kid
    if (kid === undefined) return
    const writtenBytes = socket.bytesWritten
    let origin: ErrorOrigin = 'uncaughtException'
    try {
      const returnValue = upgrade(request, socket, head, kid)
      origin = 'unhandledRejection'
      const upgradeResult = await returnValue
      if (upgradeResult === false && socket.bytesWritten === writtenBytes)
        reparseWithoutUpgrade(server, request, socket, head)
    } catch (error) {
      if (isDrainAbortError(error, kid)) {
        logDrainAbort(kid)
        if (!socket.writableEnded) socket.destroy()
        return
      }
      kid.log.error(
        { event: 'preforkd.http.upgrade_failed', err: error },
        'the upgrade failed; its connection is closed',
      )
      socket.destroy()
      forwardAppError(error, origin, kid)
    }
  })
}

/** The arguments of the `upgrade` and `connect` events. */
export type UpgradeArgs = [request: IncomingMessage, socket: Socket, head: Buffer]

/**
 * Handles an `upgrade` or `connect` event. `dispatch` passes it to the app when a slot is free.
 * `onUpgraded` runs after that, if the socket is still open.
 */
export function handleUpgrade(
  server: Server,
  event: 'upgrade' | 'connect',
  [request, socket, head]: UpgradeArgs,
  dispatch: () => boolean,
  onUpgraded?: (socket: Socket, kid: Kid) => void,
): boolean {
  const connection = httpConnectionOf(socket)
  if (connection === undefined) return dispatch()
  // Nothing new starts after a `Connection: close` response.
  if (connection.isClosing) return true
  if (event === 'upgrade' && isHttpVersionUpgrade(request)) {
    reparseWithoutUpgrade(server, request, socket, head)
    return true
  }
  const router = event === 'upgrade' ? routerOf(server) : undefined
  const begin = () => {
    dispatch()
    if (!socket.destroyed) onUpgraded?.(socket, connection.kid)
  }
  connection.switchProtocol(begin, router?.routeUpgrade(request, head, connection))
  return true
}

function isHttpVersionUpgrade({ headers }: IncomingMessage): boolean {
  const offeredProtocols = (headers.upgrade ?? '').split(',').map((name) => name.trim())
  return offeredProtocols.every((name) => httpVersionPattern.test(name))
}

/** Makes the server parse the request again, without its Upgrade headers. */
function reparseWithoutUpgrade(
  server: Server,
  request: IncomingMessage,
  socket: Socket,
  head: Buffer,
): void {
  const connection = httpConnectionOf(socket)
  if (connection === undefined || socket.destroyed) return
  connection.reparseAfterResponses(() => {
    const plainRequestHead = Buffer.from(
      serializeHead(request, withoutUpgradeHeaders(request.rawHeaders)),
      'latin1',
    )
    socket.unshift(Buffer.concat([plainRequestHead, reencodeParsedBody(request), head]))
    server.emit(connectionEventName(server, socket), socket)
  })
}

/**
 * Re-encodes the body that the parser has consumed. Before Node.js 26 the body is still in the
 * socket.
 */
function reencodeParsedBody(request: IncomingMessage): Buffer {
  const body: Buffer = (nodeParsesUpgradeBodies && request.read()) || Buffer.alloc(0)
  if (!nodeParsesUpgradeBodies || request.headers['transfer-encoding'] === undefined) return body
  const chunk = body.length === 0 ? [] : [`${body.length.toString(16)}\r\n`, body, '\r\n']
  return Buffer.concat([...chunk, '0\r\n\r\n'].map((part) => Buffer.from(part)))
}
