/**
 * Kids with a blocked event loop: which are killed, which finish, and how other clients are served
 * meanwhile.
 */

import { bodyOf, Connection } from '../clients/http.js'
import { pass } from '../harness/processes.js'
import { fixture, type Served, withServer } from '../harness/served.js'

const program = { app: fixture('listening/computes.js'), kids: 2, readyTimeout: 24_000 } as const

/** A kid's entry in the public status. */
function kid(served: Served, pid: number) {
  return served.server.status().kids.find((each) => each.pid === pid)
}

withServer(
  'hangTimeout: an Express app in an endless loop is killed, and other kids serve its client',
  {
    ...program,
    hangTimeout: 2_000,
    logs: [
      /^killed kid \d: hangs: its event loop was blocked for \d+ ms; it was running/,
      /^kid \d died: 1 connection lost/,
    ],
  },
  async (t, served) => {
    const kept = new Connection(served)
    const pid = Number(/^looped by (\d+)$/.exec((await kept.ask('/loop')).text)?.[1])
    const lost = kept.ask('/')
    await served.until(() => kid(served, pid)?.state === 'late')
    const blockedSince = kid(served, pid)?.blockedSince ?? 0
    t.ok(Math.abs(Date.now() - blockedSince) < 25_000, 'the status has blockedSince')
    t.match(await bodyOf(served), /from \d+$/, 'others are served')
    t.match(await served.event('kill'), { reason: 'hangs' })
    t.match((await lost).failed, /^(closed|reset)$/)
    const text = await bodyOf(served)
    t.match(text, /from \d+$/)
    t.notMatch(text, `from ${pid}`)
  },
)

withServer(
  'an Express app that computes for seconds loses no connections',
  program,
  async (t, served) => {
    const heavy = [1, 2, 3].map(() => bodyOf(served, '/compute'))
    const others: Promise<string>[] = []
    for (let second = 0; second < 4; second++) {
      await pass(500)
      others.push(bodyOf(served))
    }
    for (const each of heavy) t.match(await each, /computed by \d+$/)
    for (const other of others) t.match(await other, /from \d+$/)
    await served.counts(t, { kills: {}, deaths: 0, lost: 0 })
    await served.until(() => served.server.status().states.idle === 2)
  },
)

withServer(
  'a one-slot kid that computes for a keep-alive connection is not killed for a late order',
  { ...program, kids: 1, slots: 1 },
  async (t, served) => {
    const kept = new Connection(served)
    await kept.ask('/')
    await served.until(() => served.server.status().kids[0]?.parked === 1)
    const heavy = kept.ask({ path: '/compute', headers: { Connection: 'close' } })
    await pass(100)
    const other = bodyOf(served)
    t.match((await heavy).text, /computed by \d+$/)
    t.match(await other, /from \d+$/)
    await served.counts(t, { kills: {}, deaths: 0, lost: 0 })
  },
)
