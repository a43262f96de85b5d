/** Streams that last longer than a stop may take: through reloads, and at the end of the server; run with the others. */

import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import type { SocketAddress } from 'preforkd'
import { within } from '../harness/processes.js'
import { fixture, type Served, withServer } from '../harness/served.js'

/** Asks for a stream. Settles when it has begun. */
async function stream(served: Served, milliseconds: number): Promise<IncomingMessage> {
  const { host, port } = served.server.addresses[0] as SocketAddress & { kind: 'tcp' }
  const request = get({ host, port, path: `/${milliseconds}`, agent: false })
  const [response] = (await within(once(request, 'response'), 'an answer')) as [IncomingMessage]
  return response
}

/** What came of it: the whole text, or how it broke off. */
async function textOf(response: IncomingMessage): Promise<string> {
  let text = ''
  try {
    for await (const part of response.setEncoding('utf8')) text += part
  } catch (error) {
    return `${(error as NodeJS.ErrnoException).code}`
  }
  return text
}

const times = { kids: 1, stopTimeout: 500, leaveTimeout: '30s' } as const

for (const [what, serves] of Object.entries({
  'an HTTP app': { handler: fixture('handlers/streams.js'), protocol: 'http' as const },
  'a program that listens': { app: fixture('handlers/streams.js'), listen: '127.0.0.1:0' },
})) {
  withServer(
    `streams of ${what} outlive three reloads`,
    { ...serves, ...times },
    async (t, served) => {
      const texts = [textOf(await stream(served, 4_000))]
      for (let times = 1; times <= 3; times++) {
        await served.server.reload()
        texts.push(textOf(await stream(served, 2_000)))
      }
      t.same(await within(Promise.all(texts), 'the streams to end'), Array(4).fill('begun ended'))
      t.equal(served.counters.lost, 0)
    },
  )
}
