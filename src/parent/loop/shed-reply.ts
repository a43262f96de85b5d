/**
 * Chooses the reply for a connection that is shed, from `overloadReply` and the client's first
 * bytes.
 */

import { retryAfterSeconds } from '../../protocol/retry-after.js'

/** The text to send, which may be empty; undefined if more data from the client is needed. */
type ShedReplyText = string | undefined

/** A longer request line is assumed to be HTTP without waiting for its end. */
const maxRequestLineBytes = 1_024
/** Enough for a PROXY header of 4,096 bytes plus the request line. The reply is decided by then. */
export const maxFirstBytes = 4_096 + maxRequestLineBytes

/** The reply has no body, so that it is also valid for HEAD. */
const statusAndHeaders = `503 Service Unavailable\r\nRetry-After: ${retryAfterSeconds}\r\nContent-Length: 0\r\n`
const httpReply = `HTTP/1.1 ${statusAndHeaders}Connection: close\r\n\r\n`
const scgiReply = `Status: ${statusAndHeaders}\r\n`

const proxyV2Signature = '\r\n\r\n\0\r\nQUIT\n'
const scgiFirstHeader = 'CONTENT_LENGTH\0'

/**
 * `receivedText` is what the client has sent so far, in latin1. With 'http' the reply waits for the
 * request, for two reasons. Clients treat a response before their request as a protocol error. And
 * the parent does not know an app's protocol: an https.createServer listener looks like any
 * other, and plain text would look like a broken certificate setup.
 */
export function chooseShedReply(overloadReply: string, receivedText: string): ShedReplyText {
  if (overloadReply !== 'http') return overloadReply
  const request = skipProxyHeader(receivedText)?.slice(0, maxRequestLineBytes)
  const reply = request === undefined ? undefined : replyToRequest(request)
  return reply ?? (receivedText.length >= maxFirstBytes ? '' : undefined)
}

function replyToRequest(request: string): ShedReplyText {
  const [, headers] = /^\d{1,9}:(.*)/s.exec(request) ?? []
  if (headers !== undefined) {
    if (headers.startsWith(scgiFirstHeader)) return scgiReply
    return scgiFirstHeader.startsWith(headers) ? undefined : ''
  }
  if (/^[A-Z-]+ \S+ HTTP\/1\.\d\r?\n/.test(request)) return httpReply
  const [incomplete, target] = /^(?:\d{0,9}|[A-Z-]+( [^\n]*)?)$/.exec(request) ?? []
  if (incomplete === undefined) return ''
  return target !== undefined && request.length >= maxRequestLineBytes ? httpReply : undefined
}

/**
 * The data after a PROXY protocol header, if there is one. Undefined while the header is
 * incomplete.
 */
function skipProxyHeader(receivedText: string): string | undefined {
  if (receivedText.startsWith('PROXY ')) {
    const end = receivedText.indexOf('\n')
    return end < 0 ? undefined : receivedText.slice(end + 1)
  }
  if (!proxyV2Signature.startsWith(receivedText.slice(0, proxyV2Signature.length)))
    return receivedText
  if (receivedText.length < 16) return undefined
  const length = 16 + 256 * receivedText.charCodeAt(14) + receivedText.charCodeAt(15)
  return receivedText.length < length ? undefined : receivedText.slice(length)
}
