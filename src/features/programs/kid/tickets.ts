/**
 * Shares the TLS ticket keys of a program's first kid with the others, so that a client can resume
 * its session at any kid.
 */

import { createHash } from 'node:crypto'
import type { Server } from 'node:net'
import type { Server as TlsServer } from 'node:tls'
import { encrypts } from '../../http/server/kinds.js'
import type { Channel } from '../../messages/ipc/channel.js'
import { ticketsType } from '../cluster.js'
import type { Asked } from './asked.js'

/** The client certificate options, which Node.js stores on the server. */
interface Rules {
  readonly requestCert?: boolean
  readonly rejectUnauthorized?: boolean
  readonly ca?: unknown
}

/*
 * Node.js generates ticket keys per server, and node:cluster copies those of one worker to the
 * rest. A program that sets its own keys has the same ones in every kid, and keeps them.
 */
export async function shareTickets(server: Server, asked: Asked, parent: Channel): Promise<void> {
  if (!encrypts(server)) return
  const secure = server as TlsServer
  const own = secure.getTicketKeys()
  try {
    const keys = await parent.ask(ticketsType, [nameOf(secure, asked), own.toString('base64')])
    // The program may have set its own keys meanwhile.
    if (typeof keys === 'string' && secure.getTicketKeys().equals(own)) {
      secure.setTicketKeys(Buffer.from(keys, 'base64'))
    }
  } catch {
    // The parent did not reply, or is an older release. Clients then do a full handshake with each
    // kid.
  }
}

/**
 * Identifies a server across kids. A ticket proves that its client was authorized, so it must not
 * be valid for another server or under other client certificate options.
 */
function nameOf(server: TlsServer, { path, host = '', port }: Asked): string {
  const { requestCert, rejectUnauthorized, ca } = server as Rules
  const rules = [
    path ?? `${host}:${port}`,
    requestCert,
    rejectUnauthorized,
    [ca].flat().map(String),
  ]
  return createHash('sha256').update(JSON.stringify(rules)).digest('base64')
}
