/** What a server of the first release finds in place of its own admin interface, if this release was installed over it. */

import type { Socket } from 'node:net'

const body = `${JSON.stringify({
  error:
    'a different preforkd version was installed over the one this server runs: upgrade it (USR2), or restart it',
})}\n`

const head = [
  'HTTP/1.1 503 Service Unavailable',
  'Content-Type: application/json',
  `Content-Length: ${body.length}`,
  'Connection: close',
]

/** Such a server loads this only when somebody asks it something, and would die without it. All get the same answer. */
export class Desk {
  serve({ socket }: { socket: Socket }): void {
    // Once there is a request: a client may only want to know whether somebody is there.
    socket.once('data', () => socket.end(`${head.join('\r\n')}\r\n\r\n${body}`))
  }

  end(): void {}
}

export const showingResources = (): [] => []
export const steeringResources = showingResources
