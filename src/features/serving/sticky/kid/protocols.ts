/** How each protocol names a session, in a request and in the response that creates it. */

import type { IncomingMessage } from 'node:http'
import { isSubscription, type RequestHead } from '../../http/response-kind.js'

/** `MCP` is the Streamable HTTP transport, and `MCP over SSE` the one that it replaced. */
export type SessionProtocol = 'Socket.IO' | 'MCP' | 'MCP over SSE' | 'cookie'

export interface Session {
  readonly protocol: SessionProtocol
  readonly id: string
}

/** The header of MCP's Streamable HTTP, in both directions. */
export const mcpSessionHeader = 'mcp-session-id'

const noSessions: readonly Session[] = []

const engineIoPattern = /[?&]EIO=/
const sidPattern = /[?&]sid=([^&\s]+)/
const sessionIdPattern = /[?&]sessionId=([^&\s]+)/
/** Matches every URL that may name or create a session. */
const sessionUrlPattern = /[?&](?:EIO|sessionId)=|\/sse$/

/**
 * Whether an HTTP/1 request can neither name nor create a session, other than with a cookie. It
 * reads `rawHeaders`, because Node.js builds `headers` on first access.
 */
export function isSessionless({ method, url = '', rawHeaders }: IncomingMessage): boolean {
  if (method === 'POST' || sessionUrlPattern.test(url)) return false
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] as string
    // `Cookie` has as many letters as `Accept`, and may take kilobytes to search.
    const mayBeAccept = name.length === 'accept'.length && (name[0] === 'A' || name[0] === 'a')
    if (mayBeAccept && isEventStream(rawHeaders[i + 1])) return false
    if (name.length === mcpSessionHeader.length && name.toLowerCase() === mcpSessionHeader)
      return false
  }
  return true
}

/**
 * The sessions that a request names, the most specific first. `cookie` is the name of the session
 * cookie, if any. Hot path: without a session, this searches the URL once and allocates nothing.
 */
export function findSessions(head: RequestHead, cookie: string | undefined): readonly Session[] {
  const { url = '', headers } = head
  let sessions = noSessions
  if (url.includes('?')) {
    if (isEngineIo(head))
      sessions = appendSession(sessions, 'Socket.IO', readParameter(url, sidPattern))
    sessions = appendSession(sessions, 'MCP over SSE', readParameter(url, sessionIdPattern))
  }
  sessions = appendSession(sessions, 'MCP', headers[mcpSessionHeader])
  return cookie === undefined
    ? sessions
    : appendSession(sessions, 'cookie', readCookie(headers.cookie ?? '', cookie))
}

function appendSession(
  sessions: readonly Session[],
  protocol: SessionProtocol,
  id: unknown,
): readonly Session[] {
  return typeof id === 'string' && id !== '' ? [...sessions, { protocol, id }] : sessions
}

function readParameter(url: string, pattern: RegExp): string | undefined {
  const value = pattern.exec(url)?.[1]
  try {
    return value?.includes('%') ? decodeURIComponent(value) : value
  } catch {
    return value
  }
}

/** The first value of a cookie in a `Cookie` header. */
function readCookie(header: string, name: string): string | undefined {
  for (const pair of header.split(';')) {
    const value = readCookiePair(pair, name)
    if (value !== undefined) return value
  }
  return undefined
}

function readCookiePair(pair: string, name: string): string | undefined {
  const equalsAt = pair.indexOf('=')
  const hasName = equalsAt > 0 && pair.slice(0, equalsAt).trim() === name
  return hasName ? pair.slice(equalsAt + 1).trim() : undefined
}

/** The value that a `Set-Cookie` header gives to a cookie. */
export function readSetCookie(header: string, name: string): string | undefined {
  return readCookiePair(header.split(';', 1)[0] as string, name)
}

/** Whether a request is for Engine.IO, the transport of Socket.IO. */
export function isEngineIo({ url = '' }: RequestHead): boolean {
  return url.includes('?') && engineIoPattern.test(url)
}

/** Whether a request asks Engine.IO for a new session with long polling. */
export function isEngineIoHandshake(head: RequestHead): boolean {
  return head.method === 'GET' && isEngineIo(head) && !sidPattern.test(head.url ?? '')
}

/** Whether a request may start MCP's SSE transport. Without `Accept`, as from curl, by its path. */
export function mayOpenSseSession({ method, url = '', headers }: RequestHead): boolean {
  return method === 'GET' && (isEventStream(headers.accept) || url.endsWith('/sse'))
}

/** Whether the response to a request may create a session, other than with a cookie. */
export function mayOpenSession(head: RequestHead): boolean {
  return head.method === 'POST' || mayOpenSseSession(head) || isEngineIoHandshake(head)
}

/** Whether an `Accept` or `Content-Type` header names server-sent events. */
export function isEventStream(header: unknown): boolean {
  return typeof header === 'string' && header.includes('text/event-stream')
}

/** Whether a request of a session only waits for events: a long poll or an event stream. */
export function isLongPollOrStream(head: RequestHead): boolean {
  if (head.method !== 'GET') return isSubscription(head)
  return isEngineIo(head) ? !isEngineIoHandshake(head) : isEventStream(head.headers.accept)
}

/** The session in the start of Engine.IO's open packet. JSONP escapes the quotes. */
export function findEngineIoSession(body: string): Session | undefined {
  const id = /\\?"sid\\?":\\?"([^"\\]+)\\?"/.exec(body)?.[1]
  return id === undefined ? undefined : { protocol: 'Socket.IO', id }
}

/** The session in the `endpoint` event with which an MCP server starts its stream. */
export function findSseSession(body: string): Session | undefined {
  const url = /^event: ?endpoint\r?\n(?:.+\r?\n)*?data: ?(.+)\r?\n/m.exec(body)?.[1]
  const id = url === undefined ? undefined : readParameter(url, sessionIdPattern)
  return id === undefined ? undefined : { protocol: 'MCP over SSE', id }
}
