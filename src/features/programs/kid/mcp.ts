/**
 * Warns when a program with several kids uses MCP sessions, which live in the memory of one
 * process.
 */

import type { Server } from 'node:http'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import { requestObserversOf } from '../../http/request-observers.js'

/** Clients send this header from their second message on. */
const sessionHeader = 'mcp-session-id'

const mcpSessionsWarning =
  'sessions of MCP live in one kid, and others do not know them: run one kid (--kids 1), or use a stateless transport'

/** Warns once, at the first request with a session id. Only the kid with index 0 logs it. */
export function warnAboutMcpSessions(server: Server, kid: Kid): void {
  let hasSeenSession = false
  requestObserversOf(server).add({
    onRequest(request) {
      // Reading `headers` is free here: MCP messages are POSTs, whose headers every app reads
      // anyway.
      if (
        !hasSeenSession &&
        request.method === 'POST' &&
        request.headers[sessionHeader] !== undefined
      ) {
        hasSeenSession = true
        if (kid.index === 0) kid.log.warn(mcpSessionsWarning)
      }
    },
  })
}
