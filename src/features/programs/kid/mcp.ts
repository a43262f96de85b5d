/**
 * Warns when a program with several kids uses MCP sessions, which live in the memory of one
 * process.
 */

import type { Server } from 'node:http'
import type { Kid } from '../../../kid/kernel/handler/handler.js'
import { notesOf } from '../../http/notes.js'

/** Clients send this header from their second message on. */
const header = 'mcp-session-id'

const sentence =
  'sessions of MCP live in one kid, and others do not know them: run one kid (--kids 1), or use a stateless transport'

/** Warns once, at the first request with a session id. Only the kid with index 0 logs it. */
export function noticeMcp(server: Server, kid: Kid): void {
  let isFound = false
  notesOf(server).add({
    begins(request) {
      // Reading `headers` is free here: MCP messages are POSTs, whose headers every app reads
      // anyway.
      if (!isFound && request.method === 'POST' && request.headers[header] !== undefined) {
        isFound = true
        if (kid.index === 0) kid.log.warn(sentence)
      }
    },
  })
}
