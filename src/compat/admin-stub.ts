/**
 * A stub that a running server of the first release loads as its admin interface after this release
 * was installed over it. The exported names are the ones that it imports.
 */

import type { Socket } from 'node:net'

const responseBody = `${JSON.stringify({
  error:
    'a different preforkd version was installed over the one this server runs: upgrade it (USR2), or stop it and start it again',
})}\n`

const responseHead = [
  'HTTP/1.1 503 Service Unavailable',
  'Content-Type: application/json',
  `Content-Length: ${responseBody.length}`,
  'Connection: close',
]

/**
 * Such a server imports this when the first admin client connects, and would crash without it.
 * Every request gets a 503.
 */
export class Desk {
  serve({ socket }: { socket: Socket }): void {
    // Wait for a request, because a client may only be probing whether the socket is alive.
    socket.once('data', () => socket.end(`${responseHead.join('\r\n')}\r\n\r\n${responseBody}`))
  }

  end(): void {}
}

export const showingResources = (): [] => []
export const steeringResources = showingResources
