/** Reads an SCGI header from a socket, with a timeout. Leaves the body unread. */

import type { Socket } from 'node:net'
import { ScgiClientError } from './client-error.js'
import { HeaderParser, type HeaderResult } from './header-parser.js'
import type { ScgiLimits } from './limits.js'

type Header = Extract<HeaderResult, { type: 'complete' }>

/**
 * Resolves with the header, with an error if it is invalid or late, or with undefined if the client
 * closed without sending anything. Leaves the socket paused, with the bytes after the header
 * unshifted. Never rejects.
 */
export function readHeader(
  socket: Socket,
  limits: ScgiLimits,
): Promise<Header | ScgiClientError | undefined> {
  const parser = new HeaderParser(limits)
  const timeoutMs = Math.min(limits.headersTimeout, limits.requestTimeout)
  return new Promise((resolve) => {
    let hasData = false
    const settle = (result: Header | ScgiClientError | undefined) => {
      clearTimeout(timer)
      socket.pause()
      socket.off('data', onData).off('end', onEnd).off('close', onClose)
      resolve(result)
    }
    const onData = (chunk: Buffer) => {
      hasData = true
      const result = parser.feed(chunk)
      if (result.type === 'incomplete') return
      if (result.type === 'malformed') {
        settle(new ScgiClientError('ERR_SCGI_MALFORMED', result.reason))
        return
      }
      settle(result)
      if (result.rest.length > 0) socket.unshift(result.rest)
    }
    const onEnd = () => {
      const truncated = new ScgiClientError('ERR_SCGI_MALFORMED', 'the header is incomplete')
      settle(hasData ? truncated : undefined)
    }
    const onClose = () => settle(undefined)
    const onTimeout = () => {
      const message = `the header did not arrive within ${timeoutMs} ms`
      settle(new ScgiClientError('ERR_SCGI_HEADERS_TIMEOUT', message))
    }
    const timer = Number.isFinite(timeoutMs) ? setTimeout(onTimeout, timeoutMs) : undefined
    socket.on('data', onData).on('end', onEnd).on('close', onClose)
    // An earlier reader, such as that of the PROXY header, may have paused the socket.
    socket.resume()
  })
}
