/** Tells the servers of Node.js apart: which speak HTTP, which speak HTTP/2, and which encrypt. */

import type { Server } from 'node:http'
import type { HttpKind } from '../../../kid/kernel/contract.js'
import type { KidListener } from '../../../kid/kernel/handler/handler.js'

/*
 * Servers are told apart by methods that Node.js documents. So the modules of TLS and HTTP/2 need not be loaded, and the
 * classes of HTTP/2 have no public name.
 */

/** Whether a server speaks HTTP: one of `node:http`, `node:https` or `node:http2`. */
export function speaksHttp(server: object): server is Server {
  return 'closeIdleConnections' in server || speaksHttp2(server)
}

/** Whether a server is one of `node:http2`. */
export function speaksHttp2(server: object): boolean {
  return 'updateSettings' in server
}

/** Whether a server encrypts: one of `node:https`, or a secure one of `node:http2`. */
export function encrypts(server: object): boolean {
  return 'setTicketKeys' in server
}

/** What the clients of a listener speak whose connections go to this server. */
export function httpKindOf(
  server: object | undefined,
  { number }: KidListener,
  settings: object,
): HttpKind {
  if (server === undefined || !speaksHttp(server)) return undefined
  // The setting belongs to the feature `tls`, which may be left out.
  const { tlsListeners } = settings as { readonly tlsListeners?: readonly number[] }
  return encrypts(server) || tlsListeners?.includes(number) ? 'tls' : 'plain'
}

/**
 * What to agree on with clients by ALPN. A secure server of `node:http2` can speak both: without its option `allowHTTP1` it
 * refuses those of HTTP/1 itself.
 */
export function protocolsOf(server: object): string[] {
  if (!speaksHttp2(server)) return ['http/1.1']
  return encrypts(server) ? ['h2', 'http/1.1'] : ['h2']
}

/** The event that gives a server a connection. A server that encrypts must not do that again. */
export function arrivalOf(server: object, socket: object): 'secureConnection' | 'connection' {
  return encrypts(server) && 'encrypted' in socket ? 'secureConnection' : 'connection'
}
