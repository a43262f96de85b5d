/** Kids that block, hang or are stopped: who finishes, who is killed, and who is served elsewhere meanwhile. */

import { pass } from '../harness/processes.js'
import { fixture, type Served, withServer } from '../harness/served.js'

const get = (path: string) => `GET ${path} HTTP/1.1\r\nHost: a\r\n\r\n`
const last = (path: string) => `GET ${path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n`

const program = { app: fixture('listening/computes.js'), kids: 2, readyTimeout: 24_000 } as const

/** The state of a kid as users see it. */
function kid(served: Served, pid: number) {
  return served.server.status().kids.find((each) => each.pid === pid)
}

const pidIn = (text: string) => Number(/by (\d+)$/.exec(text)?.[1])

withServer(
  'an Express app that loops for ever is killed after hangTimeout, and its client is served elsewhere',
  {
    ...program,
    hangTimeout: 2_000,
    logs: [
      /^killed kid \d: hangs: its event loop has not turned for \d+ ms; it was running/,
      /^kid \d died: 1 connection lost/,
    ],
  },
  async (t, served) => {
    const kept = served.client({ send: get('/loop') })
    await kept.heard(/looped by \d+$/)
    const pid = pidIn(await kept.answered)
    kept.say(get('/'))
    await served.until(() => kid(served, pid)?.state === 'late')
    const blockedSince = kid(served, pid)?.blockedSince ?? 0
    t.ok(Math.abs(Date.now() - blockedSince) < 25_000, 'the status says since when it is blocked')
    t.match((await served.ask({ send: last('/') })).text, /from \d+$/, 'others are served')
    t.match(await served.event('kill'), { reason: 'hangs' })
    t.not((await kept.outcome).result, 'timeout')
    const { text } = await served.ask({ send: last('/') })
    t.match(text, /from \d+$/)
    t.notMatch(text, `from ${pid}`)
  },
)

withServer(
  'an Express app that computes for some seconds loses nobody',
  program,
  async (t, served) => {
    const heavy = [1, 2, 3].map(() => served.client({ send: last('/compute') }))
    const others: Promise<{ text: string }>[] = []
    for (let second = 0; second < 4; second++) {
      await pass(500)
      others.push(served.ask({ send: last('/') }))
    }
    for (const { outcome } of heavy) t.match((await outcome).text, /computed by \d+$/)
    for (const other of others) t.match((await other).text, /from \d+$/)
    await served.counts(t, { kills: {}, deaths: 0, lost: 0 })
    await served.until(() => served.server.status().states.idle === 2)
  },
)

withServer(
  'a kid with one slot that computes for a kept connection is not killed for its order',
  { ...program, kids: 1, slots: 1 },
  async (t, served) => {
    const kept = served.client({ send: get('/') })
    await kept.answered
    await served.until(() => served.server.status().kids[0]?.parked === 1)
    kept.say(last('/compute'))
    await pass(100)
    const other = served.ask({ send: last('/') })
    t.match((await kept.outcome).text, /computed by \d+$/)
    t.match((await other).text, /from \d+$/)
    await served.counts(t, { kills: {}, deaths: 0, lost: 0 })
  },
)
