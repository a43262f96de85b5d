/** HAProxy's agent-check against a server that fills up and stops. */

import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { adminPort } from '../../support/clients/admin.js'
import { portOf } from '../../support/clients/tcp.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { skipIfMissing, startPeer } from '../../support/harness/peers.js'
import { signal, waitUntil } from '../../support/harness/processes.js'
import { withServerUnless } from '../../support/harness/server-helpers.js'
import { handlerOptions, withServer } from '../../support/harness/test-server.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

useRealTimeScale()

/** HAProxy's current status and weight for the server `s`. */
async function haproxyState(stats: string): Promise<string> {
  const socket = connect(stats)
  socket.end('show stat\n')
  const [head = '', ...lines] = (await text(socket)).replace('# ', '').split('\n')
  const names = head.split(',')
  const values = lines.find((line) => line.startsWith('b,s,'))?.split(',') ?? []
  return `${values[names.indexOf('status')]} ${values[names.indexOf('weight')]}`
}

/** The weight, in percent, that the server reports. */
async function readWeight(port: number): Promise<number> {
  return Number(/^up ready (\d+)%\n$/.exec(await text(connect(port, '127.0.0.1')))?.[1])
}

withServer(
  'agent-check: a blocked kid counts as full, however many slots it has',
  {
    ...handlerOptions('blocks'),
    env: { BLOCKS: '60000' },
    agent: '127.0.0.1:0',
    kids: 1,
    slots: 2,
    logs: [/^kid \d died: 1 connection lost/, /^kid \d ended by SIGKILL/],
  },
  async (t, served) => {
    const port = await adminPort(served, 'agent')
    t.equal(await readWeight(port), 100)
    const client = served.client()
    await waitUntil(async () => (await readWeight(port)) <= 90, 'a weight of at most 90 %')
    await signal(served.server.status().kids[0]?.pid as number, 'SIGKILL')
    await client.outcome
  },
)

withServerUnless(
  skipIfMissing('haproxy'),
  'agent-check: HAProxy lowers the weight of a server that fills up, and drains one that stops',
  { ...handlerOptions('holds'), agent: '127.0.0.1:0', kids: 2, slots: 2 },
  async (t, served) => {
    const directory = shortTempDirectory(t)
    const statsPath = join(directory, 'stats')
    const file = join(directory, 'haproxy.cfg')
    const agent = `agent-check agent-addr 127.0.0.1 agent-port ${await adminPort(served, 'agent')}`
    writeFileSync(
      file,
      `global
  stats socket ${statsPath}
defaults
  mode tcp
  timeout connect 10s
  timeout client 10s
  timeout server 10s
backend b
  server s 127.0.0.1:${portOf(served)} weight 100 ${agent} agent-inter 50ms
`,
    )
    const haproxy = startPeer(t, 'haproxy', ['-db', '-f', file])
    const waitForState = async (wanted: RegExp) => {
      const hasWantedState = async () => wanted.test(await haproxyState(statsPath).catch(() => ''))
      await waitUntil(hasWantedState, `HAProxy to see ${wanted}`)
    }
    await waitForState(/^no check 100$/)
    const clients = Array.from({ length: 4 }, () => served.client())
    for (const client of clients) await client.answered
    await waitForState(/^no check [1-8]\d$/)
    await clients.pop()?.drop()
    await waitForState(/^no check 100$/)
    const stopped = served.server.stop()
    await waitForState(/^DRAIN \(agent\) /)
    for (const client of clients) await client.drop()
    await stopped
    await haproxy.signalAndWait('SIGKILL')
  },
)
