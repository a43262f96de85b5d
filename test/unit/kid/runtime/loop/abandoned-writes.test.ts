/** When a kid skips a write whose client has closed. */

import { test } from 'tap'
import { policiesWith } from '../../../../support/harness/policies.js'
import type { FakeClient } from './fake-world.js'
import { appSettings, listenerNumbers, TestKid, type TestKidOptions } from './test-kid.js'

const byDefault = { skipGone: 'on' } as const
const explicit = { skipGone: 'on', policies: policiesWith({ skipGone: 'on' }) } as const
const scgi = { serves: { kind: 'handler', path: 'handler.js', protocol: 'scgi' } } as const

const lateFin = { state: 'ended', hasUnreadBytes: true } as const
const quickFin = { ...lateFin, hasClosedLate: false }
/** A closed Unix socket looks the same. */
const reset = { state: 'gone', hasUnreadBytes: true } as const

/** `backlog`: another client waits, but there is no overload. */
type Load = 'idle' | 'backlog' | 'overload'
type Row = [title: string, TestKidOptions, Partial<FakeClient>, skippedAt: Load[]]

const httpRows: Row[] = [
  ['a late FIN', byDefault, lateFin, ['overload']],
  ['a quick FIN', byDefault, quickFin, []],
  ['a reset', byDefault, reset, []],
  ['a reset, with an explicit on', explicit, reset, ['overload']],
  ['a quick FIN, with an explicit on', explicit, quickFin, []],
  ['a late FIN, with off', { policies: policiesWith({ skipGone: 'off' }) }, lateFin, []],
]
const loads = ['idle', 'backlog', 'overload'] as const

function isSkippedAtAccept([, options, client]: Row, load: Load, method: string): boolean {
  const kid = new TestKid(options)
  const listener = options.serves === scgi.serves ? listenerNumbers.tcp : listenerNumbers.http
  Object.assign(kid.io, { peekText: () => `${method} / HTTP/1.1\r\n\r\n` })
  if (load === 'overload') kid.send('lifo')
  kid.connect(1, client, listener)
  if (load !== 'idle') kid.connect(1, {}, listener)
  kid.order('accept', 1, listener)
  return kid.served.length === 0
}

test('backlog: an abandoned write is skipped only in an overload, if its client has waited or skipGone is set', async (t) => {
  const rows: Row[] = [
    ...httpRows,
    ['an app with an explicit on', { ...appSettings, ...explicit }, reset, ['overload']],
    ['SCGI', { ...scgi, ...byDefault }, reset, []],
    ['SCGI with an explicit on', { ...scgi, ...explicit }, reset, ['backlog', 'overload']],
    [
      'FIFO with an explicit on',
      { ...explicit, queueOrder: 'fifo' },
      reset,
      ['backlog', 'overload'],
    ],
  ]
  for (const row of rows) {
    const skippedAt = loads.filter((load) => isSkippedAtAccept(row, load, 'POST'))
    t.strictSame(skippedAt, row[3], row[0])
  }
})

test('backlog: an abandoned read is skipped without an overload too', async (t) => {
  for (const client of [lateFin, reset])
    t.ok(isSkippedAtAccept(['', byDefault, client, []], 'idle', 'GET'), client.state)
})

test("a kid's queue: an abandoned write is skipped as it is in the backlog", async (t) => {
  for (const [title, options, client, expected] of httpRows) {
    const skippedAt = loads.filter((load) => {
      const kid = new TestKid(options)
      const [waiting, running] = [kid.park(), kid.accept()]
      if (load === 'overload') kid.send('lifo')
      const work = waiting.request('write', { isSafe: false })
      Object.assign(waiting.peer, client)
      if (load === 'backlog') kid.connect()
      const willRun = waiting.slot.clientClosed(work)
      if (willRun) running.destroy()
      kid.io.advance(20)
      t.equal(kid.log.includes('write'), willRun)
      return !willRun
    })
    t.strictSame(skippedAt, expected, title)
  }
})

test('after an outage: a write is skipped if its client connected in it, and has given up', async (t) => {
  const aged = (ageMs: number) => ({ ages: { msSinceSent: ageMs, msSinceReceived: ageMs } })
  const { http, tcp } = listenerNumbers
  // biome-ignore format: a table
  const rows: [string, TestKidOptions, Partial<FakeClient>[], listener: number, servedCount: number][] = [
    ['an app', appSettings, [{ ...lateFin, ...aged(5_000) }], http, 0],
    ['a handler', byDefault, [{ ...lateFin, ...aged(5_000) }], http, 0],
    ['SCGI', { ...scgi, ...byDefault }, [{ ...lateFin, ...aged(5_000) }], tcp, 0],
    ['behind a client that waits', appSettings, [aged(6_000), { ...lateFin, ...aged(5_000) }], http, 1],
    ['a quick FIN', appSettings, [{ ...quickFin, ...aged(5_000) }], http, 1],
    ['a reset', appSettings, [{ ...reset, ...aged(5_000) }], http, 1],
    ['a reset, with an explicit on', explicit, [{ ...reset, ...aged(5_000) }], http, 0],
    ['a later client', appSettings, [{ ...lateFin, ...aged(500) }], http, 1],
    ['a Unix socket', appSettings, [{ ...reset, ...aged(-1) }], http, 1],
    ['raw TCP', appSettings, [{ ...lateFin, ...aged(5_000) }], tcp, 1],
    ['an explicit off', { ...appSettings, policies: policiesWith({ skipGone: 'off' }) }, [{ ...lateFin, ...aged(5_000) }], http, 1],
  ]
  for (const [title, options, clients, listener, servedCount] of rows) {
    const kid = new TestKid({ ...options, slots: 2 })
    Object.assign(kid.io, { peekText: () => 'POST / HTTP/1.1\r\n\r\n' })
    kid.loop.overload.markEndOfOutage([{ number: listener }])
    kid.io.advance(1_000)
    for (const client of clients) kid.connect(1, client, listener)
    kid.order('accept', clients.length, listener)
    t.equal(kid.served.length, servedCount, title)
  }
})
