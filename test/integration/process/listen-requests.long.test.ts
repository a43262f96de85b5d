/** Whatever a kid writes to its pipe for listen requests, it can harm only itself. */

import { existsSync } from 'node:fs'
import { signal } from '../../support/harness/processes.js'
import {
  fixture,
  socketPath,
  type TestServer,
  withServer,
} from '../../support/harness/test-server.js'

const options = {
  app: fixture('listening/asks-its-parent.cjs'),
  listen: 'program',
  kids: 2,
}

/** Makes some kid write the text to the pipe, and returns its pid. */
async function write(served: TestServer, text: string): Promise<number> {
  return Number((await served.exchange({ send: text })).text)
}

/** Well-formed but nonsensical requests. The kid does not read the replies. */
const wellFormed: readonly string[] = [
  'close 7\n',
  'close 999999\n',
  // Closes a listener that it has, and then closes it again.
  'close 0\nclose 0\n',
  'listen \x00\nlisten 127.0.0.1:65536\nlisten fd:1\nlisten fd:999\nlisten systemd\n',
  'listen unix:/nowhere/s\nlisten 127.0.0.1:0?tls\nlisten 0\nvacate 7\n',
  // More replies than the pipe can hold.
  'listen 127.0.0.1:0\nclose 8\n'.repeat(5_000),
]

withServer(
  'listen requests: nonsensical ones are answered and harm no kid',
  options,
  async (t, served) => {
    const kids = served.livePids
    for (const text of wellFormed) {
      t.ok(kids.includes(await write(served, text)), `a kid has written ${text.slice(0, 20)}`)
    }
    // Once the parent has handled this request, it has handled all earlier ones.
    t.ok(kids.includes(await write(served, 'close 7\n')))
    t.strictSame(served.livePids, kids, 'the same kids serve')
  },
)

withServer(
  'listen requests: the server survives a kid that dies while waiting for replies',
  {
    ...options,
    logs: [/^kid \d+ ended by SIGKILL$/],
    mayLog: [/^kid \d+ died: 1 connection lost$/],
  },
  async (t, served) => {
    const kid = await write(served, 'listen 127.0.0.1:0\n'.repeat(100))
    await signal(kid, 'SIGKILL')
    await served.event('gone', ({ pid }) => pid === kid)
    t.not(await write(served, 'close 7\n'), kid)
  },
)

withServer(
  'listen requests: nothing is opened after the server has closed its listeners',
  (t) => ({ ...options, kids: 1, env: { AT: socketPath(t) } }),
  async (t, served) => {
    const { AT = '' } = served.server.options.env
    const client = served.client()
    await served.until(() => served.counters.held === 1)
    const stopped = served.server.stop()
    await served.until(() => served.server.status().phase === 'leaving')
    client.send(`listen unix:${AT}\n`)
    await client.outcome
    await stopped
    t.notOk(existsSync(AT), 'the socket was not created')
  },
)

const malformedRequests: readonly string[] = [
  'open 1\n',
  'close -1\nclose x\nclose 1234567\n',
  'listen\n\n\n',
  `listen ${'x'.repeat(100_000)}`,
  '\xff\x00\n',
]

withServer(
  'listen requests: a kid that sends a malformed one is killed',
  {
    ...options,
    logs: [/^killed kid \d+: protocol/],
    mayLog: [/^kid \d+ died: 1 connection lost$/, /^kids misbehave /],
  },
  async (t, served) => {
    for (const [i, text] of malformedRequests.entries()) {
      await write(served, text)
      await served.event('kill', ({ reason }) => reason === 'protocol', i + 1)
      await served.event('gone', () => true, i + 1)
      await served.event('idle', () => true, options.kids + i + 1)
    }
    t.equal(served.seen('kill').length, malformedRequests.length, 'one kill per malformed request')
  },
)
