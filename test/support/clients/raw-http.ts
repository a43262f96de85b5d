/** HTTP/1.1 as text, for tests that inspect bytes. Other tests use http.ts. */

/** A raw request without a body. */
export function rawGet(path = '/', headers = ''): string {
  return `GET ${path} HTTP/1.1\r\nHost: a\r\n${headers}\r\n`
}

/** A raw WebSocket handshake. */
export function rawUpgrade(): string {
  return rawGet(
    '/',
    'Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n',
  )
}

/** A raw POST with all or part of its body. */
export function rawPost(length: number, body: string): string {
  return `POST / HTTP/1.1\r\nHost: a\r\nContent-Length: ${length}\r\n\r\n${body}`
}

/** Counts the matches of `pattern` in `text`. */
export function countMatches(text: string, pattern: RegExp): number {
  return [...text.matchAll(new RegExp(pattern, 'g'))].length
}
