/** Overload mode in a kid: when it starts and ends, and which requests run meanwhile. */

import { test } from 'tap'
import type { Work } from '../../../../../src/kid/runtime/contract.js'
import { MAX_CONNECTION_COUNT } from '../../../../../src/protocol/limits.js'
import fc from '../../../../support/harness/fast-check.js'
import { policiesWith } from '../../../../support/harness/policies.js'
import type { FakeClient } from './fake-world.js'
import {
  appSettings,
  listenerNumbers,
  repeat,
  type TestConnection,
  TestKid,
  type TestKidOptions,
} from './test-kid.js'

/** A kid that has got `lifo`, with one queued request for each letter of `names`. */
function createQueue(names: string, options: TestKidOptions = {}, fields: Partial<Work> = {}) {
  const kid = new TestKid(options)
  const connections = [...names].map(() => kid.park())
  kid.send('lifo')
  kid.take()
  const requests = connections.map((connection, index) => {
    const work = connection.request(names.charAt(index), fields)
    return { connection, work, end: () => connection.slot.release(work) }
  })
  const requestOf = (name: string) => requests[names.indexOf(name)] as (typeof requests)[number]
  const started = (durationMs = 0) => {
    kid.io.advance(durationMs)
    return kid.log.join('')
  }
  return { kid, requestOf, started }
}

/** Reports that the client of a new request has disconnected, as HTTP does. */
function hangUp(connection: TestConnection): Work {
  const work = connection.request('abandoned')
  connection.peer.state = 'gone'
  connection.slot.clientClosed(work)
  return work
}

test('`lifo` command: the kid declines its standing order, and reports its HTTP listeners', async (t) => {
  const kid = new TestKid()
  kid.accept()
  kid.order('next')
  kid.send('lifo')
  t.equal(kid.take(), 'queues 0, queues 1, accepted 2 0')
  kid.send('lifo')
  t.equal(kid.take(), 'queues 0, queues 1')
  kid.send('fifo')
  kid.io.advance(1_000)
  kid.served[0]?.destroy()
  kid.io.advance(2_000)
  t.equal(kid.io.timers.size, 0, 'no timer is left after the overload')
})

test('LIFO queue: the newest request starts first, as soon as a slot is free', async (t) => {
  const { kid, requestOf, started } = createQueue('abcde')
  t.strictSame([kid.log.join(), started(), kid.take('queued')], ['', 'e', 'queued 4'])
  requestOf('e').end()
  t.equal(started(), 'ed')
  requestOf('c').end()
  t.strictSame([started(), kid.take('queued')], ['ed', 'queued 3, queued 2'], 'c is cancelled')
  requestOf('a').connection.destroy()
  t.equal(kid.takeAfter(0, 'queued'), 'queued 1')
  requestOf('d').connection.destroy()
  t.strictSame([started(), kid.take('queued')], ['edb', 'queued 0'])
})

test('LIFO queue: write requests start first and in arrival order, including those already waiting', async (t) => {
  const kid = new TestKid()
  const connections = repeat(6, () => kid.park())
  const works = new Map<string, () => void>()
  const request = (name: string) => {
    const connection = connections.pop() as TestConnection
    const work = connection.request(name, /[xy]/.test(name) ? { isSafe: false } : {})
    works.set(name, () => connection.slot.release(work))
  }
  for (const name of 'abxc') request(name)
  kid.send('lifo')
  for (const name of 'yd') request(name)
  for (const name of kid.log) {
    works.get(name)?.()
    kid.io.advance(0)
  }
  t.equal(kid.log.join(''), 'axydcb')
})

test('`fifo` command: the requests that remain in the LIFO queue start in arrival order', async (t) => {
  const { kid, requestOf, started } = createQueue('abcd')
  const { connection, work } = requestOf('a')
  connection.slot.clientClosed(work)
  started()
  kid.send('fifo')
  t.equal(kid.takeAfter(0, 'queued'), 'queued 3, queued 0')
  for (const name of 'dab') {
    requestOf(name).end()
    kid.io.endPoll()
  }
  t.equal(started(), 'dabc')
  requestOf('c').end()
  connection.request('!')
  t.equal(kid.log.at(-1), '!', 'a new request starts at once again')
})

test('LIFO queue: every fourth request to start is one that has waited for a second', async (t) => {
  const { kid, requestOf, started } = createQueue('abcdef')
  started(1_000)
  for (const name of 'feda') {
    requestOf(name).end()
    kid.io.advance(0)
  }
  t.equal(started(), 'fedac')
})

test("LIFO queue: a disconnected client's request is skipped or runs last, depending on the options", async (t) => {
  const explicitOn = {
    ...appSettings,
    skipGone: 'on',
    policies: policiesWith({ skipGone: 'on' }),
  } as const
  const explicitOff = { ...appSettings, policies: policiesWith({ skipGone: 'off' }) }
  const allMethods = { ...appSettings, queueOrder: 'adaptive-all' } as const
  const halfClose = { state: 'ended', hasClosedLate: false } as const
  const table: [string, TestKidOptions, Partial<FakeClient>, boolean, string][] = [
    ['handler', { skipGone: 'on' }, { state: 'gone' }, true, 'skipped, counted'],
    ['handler, half-close', { skipGone: 'on' }, halfClose, true, 'deferred'],
    ['handler, skipGone off', {}, { state: 'gone' }, true, 'deferred, counted'],
    ['app, GET', appSettings, halfClose, true, 'skipped, counted'],
    ['app, POST with adaptive-all', allMethods, halfClose, false, 'skipped, counted'],
    ['app, skipGone off', explicitOff, { state: 'gone' }, true, 'deferred, counted'],
    ['app, skipGone on', explicitOn, halfClose, true, 'skipped, counted'],
  ]
  for (const [title, options, client, isSafe, outcome] of table) {
    for (const isNoticedByProtocol of [true, false]) {
      const { kid, requestOf, started } = createQueue('ab', { ...options, slots: 2 }, { isSafe })
      const { connection, work } = requestOf('b')
      const isSkipped = outcome.startsWith('skipped')
      Object.assign(connection.peer, client)
      if (isNoticedByProtocol) {
        const answers = repeat(2, () => connection.slot.clientClosed(work))
        t.strictSame(answers, [!isSkipped, !isSkipped], 'whether the request will run')
      }
      const order = started(2)
      const lines = kid.take()
      t.strictSame(
        [order, lines.includes('skip 0 1'), lines.includes('abandoned 1')],
        [isSkipped ? 'a' : 'ab', isSkipped, outcome.endsWith('counted')],
        title,
      )
      t.notOk(kid.loop.overload.hasQueue)
    }
  }
})

test('LIFO queue: with limited slots, every second free slot is offered to non-HTTP clients', async (t) => {
  const table = [
    ['a TCP client waits', {}, listenerNumbers.tcp, 'c'],
    ['an HTTP client waits', {}, listenerNumbers.tls, 'cb'],
    ['slots are no limit', appSettings, listenerNumbers.tcp, 'cba'],
  ] as const
  for (const [title, options, listener, expected] of table) {
    const { kid, requestOf, started } = createQueue('abc', options)
    kid.connect(1, {}, listener)
    started()
    requestOf('c').end()
    t.equal(started(4), expected, title)
    t.match(started(6), /^cb/, 'an unused reservation expires')
  }
})

test('LIFO queue: a slot kept for the backlog goes to a queued request if the backlog is empty', async (t) => {
  const kid = new TestKid()
  const [waiting, working] = [kid.park(), kid.accept()]
  kid.order('accept')
  kid.send('lifo')
  waiting.request('a')
  working.destroy()
  kid.io.advance(0)
  t.strictSame(kid.log, ['a'])
})

test('LIFO queue: an app starts all write requests in arrival order, for any sequence of events', async (t) => {
  const move = fc.constantFrom('read', 'write', 'end', 'close', 'lifo', 'fifo', 'turn', 'block')
  const slots = fc.constantFrom({ isUnbounded: false }, { isUnbounded: false, slots: 3 }, {})
  const property = fc.property(
    slots,
    fc.array(move, { maxLength: 40, size: 'max' }),
    (slots, moves) => {
      const kid = new TestKid({ ...appSettings, ...slots })
      // Few connections, so that each has several requests, as in HTTP/2.
      const [reader, ...writers] = repeat(3, () => kid.park()) as [TestConnection, TestConnection]
      const requests: { connection: TestConnection; work: Work }[] = []
      const writes: string[] = []
      const endOne = () => {
        const running = requests.find(({ work }) => work.state === 'runs')
        running?.connection.slot.release(running.work)
      }
      for (const [index, move] of moves.entries()) {
        if (move === 'read') requests.push({ connection: reader, work: reader.request('read') })
        else if (move === 'write') {
          const connection = writers[Number(index % 3 === 0)] as TestConnection
          writes.push(`${index}`)
          requests.push({ connection, work: connection.request(`${index}`, { isSafe: false }) })
        } else if (move === 'close') {
          const waiting = requests.find(({ work }) => work.state === 'waits' && !work.isSafe)
          if (waiting === undefined) continue
          waiting.connection.peer.state = 'gone'
          if (!waiting.connection.slot.clientClosed(waiting.work)) return false
        } else if (move === 'end') endOne()
        else if (move === 'turn') kid.io.advance(10)
        else if (move === 'block') kid.io.block(600)
        else kid.send(move)
      }
      for (const _ of requests) {
        kid.io.advance(1_000)
        endOne()
      }
      const started = kid.log.filter((name) => name !== 'read')
      return (
        kid.loop.scheduler.waitingCount === 0 &&
        started.join() === writes.join() &&
        kid.log.length === requests.length
      )
    },
  )
  t.doesNotThrow(() => fc.assert(property, { numRuns: 300 }))
})

/** An app in newest-first mode whose loop has been busy with requests of 20 ms for 3 s. */
function createBusyApp() {
  const kid = new TestKid(appSettings)
  const connection = kid.park()
  const compute = (durationMs: number) => {
    kid.io.block(durationMs)
    kid.io.advance(0)
  }
  repeat(150, () => {
    connection.slot.release(connection.request('earlier'))
    compute(20)
  })
  compute(50)
  kid.send('lifo')
  kid.log.length = 0
  repeat(200, () => connection.request('queued'))
  return { kid, connection, compute }
}

test('LIFO queue: a busy event loop starts only as many requests as it can finish, and all writes', async (t) => {
  const { kid, connection, compute } = createBusyApp()
  repeat(20, () => compute(20))
  t.ok(kid.log.length >= 20 && kid.log.length <= 27, `${kid.log.length} in 400 ms`)
  connection.request('write', { isSafe: false })
  t.equal(kid.log.at(-1), 'write')
})

test('LIFO queue: an event loop with spare time starts all queued requests', async (t) => {
  t.equal(createQueue('abcde', appSettings).started(), 'edcba')
  const { kid } = createBusyApp()
  kid.io.advance(1_700)
  t.equal(kid.log.length, 200, 'once it has been idle for a while')
})

test('LIFO queue: long event loop turns pause new requests, unless pausing does not shorten them', async (t) => {
  const { kid, connection } = createBusyApp()
  const runLongTurn = () => {
    kid.io.block(150)
    connection.request('new')
    kid.io.endTurn()
  }
  repeat(23, runLongTurn)
  t.equal(kid.log.length, 0)
  repeat(2, runLongTurn)
  t.equal(kid.log.length, 225)
})

test('kid overload: without a slot limit, client disconnects start it only if long delays persist', async (t) => {
  const table: [string, number[], string][] = [
    ['an idle loop', repeat(9, () => 0), ''],
    ['a batch job', repeat(9, () => 150), ''],
    ['one stall', [100, 2_500, 20, 0, 0, 0], ''],
    ['growing turns', [100, 300, 900, 2_700], 'overload grow'],
  ]
  for (const [title, turns, level] of table) {
    const kid = new TestKid(appSettings)
    const connection = kid.park()
    kid.connect()
    for (const turnMs of turns) {
      kid.io.block(turnMs)
      repeat(5, () => connection.slot.countAbandoned(connection.request('abandoned')))
      kid.io.advance(turnMs === 0 ? 100 : 0)
    }
    t.equal(kid.take('overload').split(',')[0], level, title)
  }
})

test('kid overload: one caused by write requests is reported as such', async (t) => {
  const table: [TestKidOptions, string][] = [
    [{}, 'overload writes'],
    [{ queueOrder: 'adaptive-all' }, 'overload grow'],
  ]
  for (const [options, level] of table) {
    const kid = new TestKid(options)
    const connection = kid.park()
    repeat(9, () => {
      connection.slot.countAbandoned(connection.request('write', { isSafe: false }))
      kid.io.advance(50)
    })
    t.equal(kid.take('overload'), level, JSON.stringify(options))
  }
})

test('LIFO queue: keeps the process alive only while it holds requests', async (t) => {
  const { kid, requestOf, started } = createQueue('ab')
  started(15)
  t.ok(kid.io.hasRefTimer)
  requestOf('b').end()
  started(20)
  t.notOk(kid.io.hasRefTimer)
})

test('status `queued`: includes accepted connections whose first request has not arrived yet', async (t) => {
  const kid = new TestKid()
  const keptAlive = kid.park()
  keptAlive.request('running')
  kid.send('lifo')
  kid.take()
  kid.connect(3)
  kid.order('queue', 5)
  t.equal(kid.take('queued'), 'queued 3')
  kid.served[1]?.request('first')
  keptAlive.request('pipelined')
  kid.io.endTurn()
  t.equal(kid.take('queued'), 'queued 4', 'only a first request was expected')
  t.equal(kid.takeAfter(0, 'queued'), 'queued 2', 'silent connections count for two turns')
  kid.served[2]?.request('late')
  t.equal(kid.takeAfter(0, 'queued'), 'queued 3')
  kid.loop.overload.expectRequests(MAX_CONNECTION_COUNT)
  t.equal(kid.take('queued'), `queued ${MAX_CONNECTION_COUNT}`)
})

test('kid overload: lasts from when the queue is 200 ms old until a second after it is empty', async (t) => {
  const { kid, requestOf } = createQueue('ab')
  t.equal(kid.takeAfter(199, 'overload'), '')
  t.equal(kid.takeAfter(1, 'overload'), 'overload grow', 'it has not waited for a CPU')
  kid.send('fifo')
  kid.io.cpuWaitedMs += 200
  t.equal(kid.takeAfter(100, 'overload'), 'overload on', 'it has')
  t.ok(kid.loop.overload.hasQueue, 'its own overload outlasts fifo')
  t.equal(kid.takeAfter(1_000, 'overload'), 'overload grow')
  requestOf('b').end()
  t.equal(kid.takeAfter(999, 'overload'), '')
  t.equal(kid.takeAfter(1, 'overload'), 'overload off')
  t.notOk(kid.loop.scheduler.isNewestFirst)
})

test('kid overload: starts after five clients disconnect while queued, if the options allow', async (t) => {
  const table: [string, TestKidOptions, string, string][] = [
    ['by default', {}, 'overload grow', 'abandoned 1'],
    ['queueOrder fifo', { queueOrder: 'fifo' }, '', 'abandoned 1'],
  ]
  for (const [title, options, level, abandoned] of table) {
    const kid = new TestKid(options)
    const [last, ...others] = repeat(5, () => kid.park()) as [TestConnection]
    kid.accept()
    for (const connection of others) {
      hangUp(connection)
      kid.io.advance(50)
    }
    t.equal(kid.take('overload'), '')
    const work = last.request('last')
    last.peer.state = 'gone'
    t.equal(last.slot.clientClosed(work), level !== '', 'the request is deferred in an overload')
    t.strictSame([kid.take('overload'), kid.takeAfter(0, 'abandoned')], [level, abandoned], title)
  }
})

test('status `abandoned`: counts each request whose client has given up exactly once', async (t) => {
  const table: Record<string, (connection: TestConnection, work: Work, now: number) => unknown> = {
    checkClient: ({ slot }, work, now) => slot.checkClient(work, now),
    clientClosed: ({ slot }, work) => slot.clientClosed(work),
  }
  for (const [title, check] of Object.entries(table)) {
    const kid = new TestKid()
    const connection = kid.park()
    const work = connection.request('request')
    const checkTwice = () => {
      repeat(2, () => check(connection, work, kid.io.now()))
      return kid.takeAfter(10, 'abandoned')
    }
    t.equal(checkTwice(), '', title)
    connection.peer.state = 'ended'
    t.equal(checkTwice(), 'abandoned 1', title)
    connection.slot.countAbandoned(connection.request('next'))
    t.equal(kid.takeAfter(2, 'abandoned'), 'abandoned 1')
  }
})

test('kid accept: a disconnected client is skipped or served, depending on protocol and skipGone', async (t) => {
  const { http, tls, tcp } = listenerNumbers
  const gaveUp = { state: 'ended', hasUnreadBytes: true } as const
  const skips = { ...appSettings, lifo: true }
  type Row = [string, TestKidOptions & { lifo?: boolean }, number, Partial<FakeClient>, string]
  const table: Row[] = [
    ['HTTP', { skipGone: 'on' }, http, gaveUp, 'skipped, counted'],
    ['a health check', { skipGone: 'on' }, http, { state: 'ended' }, 'skipped'],
    ['another protocol', { skipGone: 'on' }, tcp, gaveUp, 'skipped'],
    ['HTTP, which is counted when it is read', skips, http, gaveUp, 'served'],
    ['TLS in an overload', skips, tls, { ...gaveUp, hasClosedLate: false }, 'skipped, counted'],
    ['a live TLS client', skips, tls, { hasUnreadBytes: true }, 'served'],
    ['TLS outside an overload', appSettings, tls, gaveUp, 'served, counted'],
    ['TLS with skipGone off', { lifo: true }, tls, gaveUp, 'served, counted'],
  ]
  for (const [title, { lifo, ...options }, listener, client, outcome] of table) {
    const kid = new TestKid(options)
    if (lifo) kid.send('lifo')
    kid.connect(1, client, listener)
    kid.order('accept', 1, listener)
    const counted = kid.takeAfter(0, 'abandoned') === '' ? '' : ', counted'
    t.equal(`${kid.served.length === 0 ? 'skipped' : 'served'}${counted}`, outcome, title)
  }
})

test('kid overload: starts after five dead connections in a row from a backlog that stays full', async (t) => {
  for (const [backlogLength, level] of [
    [8, 'overload grow'],
    [4, ''],
  ] as const) {
    const kid = new TestKid(appSettings)
    kid.connect(backlogLength, { state: 'ended', hasUnreadBytes: true })
    repeat(7, () => {
      kid.io.block(200)
      kid.order('accept')
      kid.io.advance(0)
    })
    t.equal(kid.take('overload'), level, `${backlogLength} were waiting`)
  }
})
