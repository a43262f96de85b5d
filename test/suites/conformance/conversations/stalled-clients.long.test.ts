/** Clients that stop reading, and never leave, must cost a handler nothing for long. */

import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { PreforkerOptions } from 'preforkd'
import { connectTo, resolveEndpoint } from '../../../support/clients/tcp.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'
import { pollUntilEmpty } from '../../../support/harness/final-checks.js'
import { listOpenFds, withTimeout } from '../../../support/harness/processes.js'
import { withServer } from '../../../support/harness/test-server.js'

const clientCount = 1_000
/** Linux holds up to 4 MB for a TCP client, and 200 kB for one on a Unix socket. */
const tcpClientCount = 40

const handler = fileURLToPath(new URL('served/flood.js', import.meta.url))
const httpRequest = (path: string) => `GET ${path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n`

function scgiRequest(path: string): string {
  const header = ['CONTENT_LENGTH', 0, 'SCGI', 1, 'REQUEST_URI', path, ''].join('\0')
  return `${header.length}:${header},`
}

// A blocking kid waits for one client at a time, so its timeout must be very short.
// biome-ignore format: one row a line
const rows: readonly (readonly [string, PreforkerOptions, (path: string) => string])[] = [
  ['http', { protocol: 'http', kids: 1, slots: 500, sendTimeout: '1s' }, httpRequest],
  ['scgi', { protocol: 'scgi', kids: 1, slots: 500, sendTimeout: '1s' }, scgiRequest],
  ['blocking scgi', { protocol: 'scgi', blocking: 'on', kids: 4, sendTimeout: '20ms' }, scgiRequest],
  ['blocking', { blocking: 'on', kids: 4 }, (path) => `${path}\n`],
]

for (const [serve, options, formatRequest] of rows) {
  withServer(
    `${serve} handler: ${clientCount} clients that stop reading leave no slot or descriptor behind`,
    (t) => ({
      ...options,
      handler,
      env: { SERVE: serve },
      listen: ['127.0.0.1:0', `unix:${join(shortTempDirectory(t), 's')}`],
      acceptTimeout: '1m',
    }),
    async (t, served) => {
      const listSockets = () =>
        [...served.pids.values()].flatMap((pid) =>
          listOpenFds(pid).filter((fd) => fd.includes('socket:')),
        )
      const idleSockets = listSockets()
      const clients = Array.from({ length: clientCount }, (_, index) => {
        const client = connectTo(resolveEndpoint(served, index < tcpClientCount ? 0 : 1))
        // Every other answer fits in the kernel's buffer, so its handler never has to wait.
        client.pause().write(formatRequest(index % 2 === 0 ? '/60' : '/1'))
        return client.on('error', () => {})
      })
      try {
        const isOver = () => served.counters.accepted === clientCount && served.counters.held === 0
        await served.until(isOver, 'all slots to be free', 120_000)
        const findLeaks = () => listSockets().filter((fd) => !idleSockets.includes(fd))
        t.strictSame(await pollUntilEmpty(findLeaks, 60_000), [], 'the kids hold no connection')
        t.match(served.counters, { deaths: 0, lost: 0 })
      } finally {
        for (const client of clients) client.destroy()
      }
    },
  )
}

withServer(
  'a stop does not wait for its timeout if a client leaves a finished response unread',
  (t) => ({
    handler,
    env: { SERVE: 'scgi' },
    protocol: 'scgi',
    kids: 1,
    listen: `unix:${join(shortTempDirectory(t), 's')}`,
    stopTimeout: '10m',
  }),
  async (t, served) => {
    const client = connectTo(resolveEndpoint(served)).pause()
    client.write(scgiRequest('/1'))
    await served.until(() => served.counters.done === 1, 'the response to reach the kernel')
    // Outside a drain, the kid would linger for 30 s.
    await t.resolves(withTimeout(served.server.stop(), 'the stop', 25_000))
    client.destroy()
  },
)
