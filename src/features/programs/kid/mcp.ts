/** Notices that a program has sessions of MCP, which live in the memory of one process. Used if there are several kids. */

import type { Server } from 'node:http'
import type { Kid } from '../../../kid/kernel/handler/handler.js'
import { notesOf } from '../../http/notes.js'

/** Clients name their session in this header, from their second message on. */
const header = 'mcp-session-id'

const sentence =
  'sessions of MCP live in one kid, and others do not know them: run one kid (--kids 1), or use a stateless transport'

/** Says so at the first message that belongs to a session, and never again. The kid with index 0 says it for all. */
export function noticeMcp(server: Server, kid: Kid): void {
  let isFound = false
  notesOf(server).add({
    begins(request) {
      // Messages are sent by POST, for which every app reads the heads anyway.
      if (!isFound && request.method === 'POST' && request.headers[header] !== undefined) {
        isFound = true
        if (kid.index === 0) kid.log.warn(sentence)
      }
    },
  })
}
