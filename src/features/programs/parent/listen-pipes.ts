/** The parent's end of the two pipes on which a program's kid requests listeners. */

import type { OpenPipe } from '../../../parent/kids/spawn/pipes.js'
import {
  type ListenerReply,
  type ListenerRequest,
  maxListenRequestBytes,
  parseListenerRequest,
} from '../listen-requests.js'
import { openRequestPipes } from './request-pipes.js'

/**
 * `ask` settles with the answer. If the kid sends what is no question, `broke` gets a sentence that
 * says so.
 */
export function openListenPipes(
  open: OpenPipe,
  handleRequest: (request: ListenerRequest) => Promise<ListenerReply>,
  onProtocolError: (detail: string) => void,
) {
  return openRequestPipes(open, {
    subject: 'listen request',
    maxBytes: maxListenRequestBytes,
    parse: parseListenerRequest,
    handle: handleRequest,
    broke: onProtocolError,
  })
}
