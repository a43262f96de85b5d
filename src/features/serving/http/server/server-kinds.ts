/** Detects whether a Node.js server handles HTTP, HTTP/2 or TLS. */

import type { Server } from 'node:http'
import type { HttpKind } from '../../../../kid/runtime/contract.js'
import type { KidListener } from '../../../../kid/runtime/handler/handler.js'

/*
 * Servers are recognized by their documented methods. That avoids loading the TLS and HTTP/2
 * modules, and the HTTP/2 classes are not exported anyway.
 */

/** True for servers of `node:http`, `node:https` and `node:http2`. */
export function isHttpServer(server: object): server is Server {
  return 'closeIdleConnections' in server || isHttp2Server(server)
}

/** True for servers of `node:http2`. */
export function isHttp2Server(server: object): boolean {
  return 'updateSettings' in server
}

/** True for servers of `node:https` and secure servers of `node:http2`. */
export function isTlsServer(server: object): boolean {
  return 'setTicketKeys' in server
}

/** Whether a listener that feeds this server carries plain HTTP, HTTP over TLS, or neither. */
export function httpKindOf(
  server: object | undefined,
  { number }: KidListener,
  settings: object,
): HttpKind {
  if (server === undefined || !isHttpServer(server)) return undefined
  // The setting belongs to the optional `tls` feature.
  const { tlsListeners } = settings as { readonly tlsListeners?: readonly number[] }
  return isTlsServer(server) || tlsListeners?.includes(number) ? 'tls' : 'plain'
}

/**
 * The ALPN protocols to offer. A secure `node:http2` server offers both, and rejects HTTP/1 clients
 * itself unless `allowHTTP1` is set.
 */
export function alpnProtocols(server: object): string[] {
  if (!isHttp2Server(server)) return ['http/1.1']
  return isTlsServer(server) ? ['h2', 'http/1.1'] : ['h2']
}

/**
 * The event that passes a socket to a server. A TLS server must not wrap a socket that is already
 * encrypted.
 */
export function connectionEventName(
  server: object,
  socket: object,
): 'secureConnection' | 'connection' {
  return isTlsServer(server) && 'encrypted' in socket ? 'secureConnection' : 'connection'
}
