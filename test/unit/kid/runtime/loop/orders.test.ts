/** How a kid reads commands and answers orders, in a fake world. */

import { test } from 'tap'
import { negatedErrno } from '../../../../../src/system/errno.js'
import { policiesWith } from '../../../../support/harness/policies.js'
import {
  appSettings,
  firstListenerFd,
  listenerNumbers,
  repeat,
  TestKid,
  type TestKidOptions,
} from './test-kid.js'

test('accept order: ECONNABORTED is retried, and other errors are reported to the parent', async (t) => {
  const aborted = (count: number) => repeat(count, () => 'ECONNABORTED' as const)
  const table = [
    [[], 'accepted 1 0'],
    [['client', 'client', 'client'], 'accepted 1 2'],
    [[...aborted(15), 'client'], 'accepted 1 1'],
    [[...aborted(16), 'client'], 'accepted 1 0'],
    [['EAGAIN', 'client'], 'accepted 1 0'],
    [['client', 'ENFILE', 'client'], 'failed 1 1 ENFILE'],
  ] as const
  for (const [results, answer] of table) {
    const kid = new TestKid({ slots: 2 })
    for (const result of results) {
      if (result === 'client') kid.connect()
      else kid.io.backlogOf(firstListenerFd).push(negatedErrno(result))
    }
    kid.order('accept', 3)
    t.equal(kid.take(), answer, `${results.length} results, the first is ${results[0]}`)
  }
  const kid = new TestKid()
  kid.order('accept', 1, 9)
  t.equal(kid.take(), 'accepted 1 0', 'a listener that the kid does not have is empty')
})

test('kid commands: ping is answered, unknown ones are ignored, and the others are passed on', async (t) => {
  const kid = new TestKid()
  kid.send('ping\nfrom a newer release\npressure\nproceed')
  t.equal(kid.take(), 'pong')
  t.strictSame(kid.commands, ['pressure', 'proceed'])
  t.equal(kid.io.timers.size, 0, 'a ping does not wake the kid a second time')
})

test('command pipe: the kid drains if it ends, fails or carries an overlong line', async (t) => {
  const table = [
    ['EOF', 0, ['leave'], false],
    ['EIO', negatedErrno('EIO'), ['leave'], false],
    ['EAGAIN', negatedErrno('EAGAIN'), [], true],
    ['an overlong line', `${'x'.repeat(100)}\n`, ['leave'], true],
  ] as const
  for (const [title, input, commands, isWatching] of table) {
    const kid = new TestKid()
    kid.io.input.push(input)
    kid.io.onReadable()
    t.strictSame([kid.commands, kid.io.isWatching], [commands, isWatching], title)
  }
})

test('accept order: without a slot limit, the descriptor limit bounds the connections', async (t) => {
  // 50 descriptors leave room for two connections.
  const table = [
    ['accept', appSettings, 'failed 1 2 EMFILE'],
    ['queue', {}, 'queued 2, failed 1 2 EMFILE'],
    ['accept', {}, 'accepted 1 4'],
  ] as const
  for (const [type, options, answer] of table) {
    const kid = new TestKid({ ...options, slots: 4, maxDescriptors: 50 })
    kid.connect(5)
    kid.order(type, 4)
    t.equal(kid.take(), answer)
  }
})

test('skipGone: closes a connection unserved only if its client cannot be waiting', async (t) => {
  const tcp = { kind: 'handler', path: 'handler.js', protocol: 'tcp' } as const
  const table: [string, TestKidOptions, 'open' | 'ended' | 'gone', boolean][] = [
    ['a client that waits', {}, 'open', false],
    ['a reset', {}, 'gone', true],
    ['a half-close in HTTP', {}, 'ended', true],
    ['a half-close in plain TCP', { serves: tcp }, 'ended', false],
    ['a reset in plain TCP', { serves: tcp }, 'gone', true],
    ['a half-close in an app', appSettings, 'ended', false],
    ['the option is off', { skipGone: 'off' }, 'gone', false],
  ]
  for (const [title, options, state, isSkipped] of table) {
    const kid = new TestKid({ skipGone: 'on', ...options })
    kid.connect(1, { state }, listenerNumbers.tcp)
    kid.order('accept', 1, listenerNumbers.tcp)
    t.strictSame(
      [kid.takeAfter(), kid.served.length, kid.io.closedFds.length],
      isSkipped ? ['accepted 1 1, skip 1 1', 0, 1] : ['accepted 1 1', 1, 0],
      title,
    )
  }
})

test('stopAccepting: closes the listeners once, and answers all orders with 0', async (t) => {
  const kid = new TestKid()
  kid.accept()
  kid.connect()
  kid.order('next')
  t.ok(kid.loop.isBacklogReadable)
  // The handler has closed this one by mistake.
  kid.io.close(firstListenerFd)
  kid.loop.stopAccepting()
  t.strictSame(kid.io.closedFds.splice(0), [3, 4, 5])
  t.notOk(kid.loop.isBacklogReadable)
  kid.order('next')
  kid.order('queue')
  t.equal(kid.take(), 'accepted 2 0, accepted 3 0, accepted 4 0')
  kid.loop.stopAccepting()
  t.strictSame(kid.io.closedFds, [], 'the numbers may belong to other files by now')
})

test('isBacklogReadableCached: reuses the result of a poll for one millisecond', async (t) => {
  const kid = new TestKid()
  t.notOk(kid.loop.isBacklogReadableCached())
  kid.connect(1, {}, listenerNumbers.tcp)
  kid.io.block(0.5)
  t.notOk(kid.loop.isBacklogReadableCached())
  kid.io.block(0.5)
  t.ok(kid.loop.isBacklogReadableCached())
})

test('process title: shows the number of connections, updated at most twice per second', async (t) => {
  const kid = new TestKid({ name: 'shop' })
  const connection = kid.accept()
  kid.io.advance(499)
  t.equal(kid.io.title, 'preforkd shop: kid 7 pending')
  kid.io.advance(1)
  t.equal(kid.io.title, 'preforkd shop: kid 7 busy 1')
  connection.destroy()
  kid.io.advance(500)
  t.equal(kid.io.title, 'preforkd shop: kid 7 idle')
})

/** A blocking kid with three clients in its backlog. Each takes `durationMs`. */
function createBlockingKid(durationMs: number, slots = 1): TestKid {
  const kid = new TestKid({ blocking: 'on', slots })
  kid.onStart = ({ events }) => {
    kid.io.block(durationMs)
    events.closed()
  }
  kid.connect(3)
  return kid
}

/** Lets the kid handle a command and return to its event loop, as it keeps doing under load. */
function endTurnNow({ io }: TestKid): void {
  io.input.push('ping\n')
  io.onReadable()
}

test('blocking kid: waits for its next order only if its last turn has just ended', async (t) => {
  for (const [pauseMs, servedCount] of [
    [0.5, 2],
    [1, 1],
  ] as const) {
    const kid = createBlockingKid(1)
    endTurnNow(kid)
    kid.io.block(pauseMs)
    kid.io.input.push('accept 1 0 1\n')
    kid.io.lateInput.push('accept 2 0 1\n')
    kid.io.onReadable()
    t.equal(kid.served.length, servedCount, `after a pause of ${pauseMs} ms`)
  }
})

test('blocking kid: serves consecutive orders for 50 ms without an event loop turn', async (t) => {
  for (const [durationMs, servedCount] of [
    [1, 3],
    [49, 3],
    [50, 2],
  ] as const) {
    const kid = createBlockingKid(durationMs)
    endTurnNow(kid)
    kid.io.input.push('accept 1 0 1\n', 'next 2 0 1\n')
    kid.io.lateInput.push('accept 3 0 1\n')
    kid.io.onReadable()
    t.equal(kid.served.length, servedCount, `with connections of ${durationMs} ms`)
  }
})

test('blocking kid: reports each finished connection before it starts or waits for the next', async (t) => {
  const kid = createBlockingKid(1, 2)
  const serve = kid.onStart
  kid.onStart = (connection) => {
    kid.log.push(kid.take())
    serve(connection)
  }
  kid.order('accept', 2)
  t.strictSame([...kid.log, kid.take()], ['accepted 1 2', 'done 1 1', 'done 1 1'])
  kid.order('accept')
  t.equal(kid.take(), 'done 2 1')
})

test('blocking kid: reads further commands ahead only while it is idle and not draining', async (t) => {
  const busyKid = new TestKid({ blocking: 'on' })
  busyKid.connect()
  const drainingKid = createBlockingKid(1)
  drainingKid.loop.stopAccepting()
  for (const [title, { io: world }] of Object.entries({
    busyKid,
    drainingKid,
    other: new TestKid(),
  })) {
    world.input.push('accept 1 0 1\n', 'ping\n')
    world.onReadable()
    t.strictSame(world.input, ['ping\n'], title)
  }
  const kid = createBlockingKid(1)
  kid.io.input.push('accept 1 0 1\n', 0, 'ping\n')
  kid.io.lateInput.push('ping\n')
  kid.io.onReadable()
  t.equal(kid.takeAfter(), 'accepted 1 1, done 1 1', 'it stops reading at EOF')
})

/** An app that has spent a second on one request, so that only two more fit into its budget. */
function createSaturatedKid(options: TestKidOptions = {}): TestKid {
  const kid = new TestKid({ ...appSettings, slots: 8, ...options })
  const connection = kid.park()
  kid.io.block(100)
  connection.slot.release(connection.request('starts the meter'))
  kid.io.block(5_000)
  kid.take()
  return kid
}

test('accept rate limit: applies only to ordinary orders for HTTP listeners', async (t) => {
  const table: [string, TestKidOptions, 'accept' | 'queue', number, number][] = [
    ['an app', {}, 'accept', listenerNumbers.http, 2],
    ['plain TCP', {}, 'accept', listenerNumbers.tcp, 5],
    ['the overload queue', {}, 'queue', listenerNumbers.http, 5],
    ['limited slots', { isUnbounded: false }, 'accept', listenerNumbers.http, 2],
    ['queueOrder fifo', { queueOrder: 'fifo' }, 'accept', listenerNumbers.http, 5],
    [
      'acceptTimeout',
      { policies: policiesWith({ acceptTimeout: '1s' }) },
      'accept',
      listenerNumbers.http,
      2,
    ],
  ]
  for (const [title, options, type, listener, count] of table) {
    const kid = createSaturatedKid(options)
    kid.connect(5, {}, listener)
    kid.order(type, 5, listener)
    t.equal(kid.take('accepted'), `accepted 2 ${count}`, title)
  }
})

test('accept rate limit: an order is postponed with acceptTimeout too, for at most 50 ms', async (t) => {
  const kid = createSaturatedKid({ policies: policiesWith({ acceptTimeout: '1s' }) })
  kid.connect(5)
  kid.order('accept', 2)
  kid.order('accept', 3)
  t.equal(kid.take('accepted'), 'accepted 2 2')
  t.equal(kid.takeAfter(50, 'accepted'), 'accepted 3 3')
})

test('accept rate limit: only connections that were accepted use up the budget', async (t) => {
  const kid = createSaturatedKid()
  kid.order('accept', 5)
  kid.order('queue', 5)
  kid.connect(5)
  kid.order('accept', 5)
  t.equal(kid.take('accepted'), 'accepted 2 0, accepted 3 0, accepted 4 2')
})

test('accept rate limit: a postponed order takes only the slots that are still free', async (t) => {
  const kid = createSaturatedKid({ isUnbounded: false, slots: 4 })
  kid.connect(5)
  kid.order('accept', 2)
  kid.order('accept', 2)
  kid.served[0]?.request('kept alive')
  t.equal(kid.takeAfter(50, 'accepted'), 'accepted 2 2, accepted 3 1')
})

test('accept rate limit: a postponed order waits for the end of a poll phase, and can be declined until then', async (t) => {
  for (const [act, answer] of [
    [() => {}, 'accepted 3 3'],
    [(kid: TestKid) => kid.loop.stopAccepting(), 'accepted 3 0'],
  ] as const) {
    const kid = createSaturatedKid()
    kid.connect(5)
    kid.order('accept', 2)
    kid.order('accept', 3)
    kid.take()
    kid.io.fireTimers(50)
    t.equal(kid.take('accepted'), '')
    act(kid)
    t.equal(kid.takeAfter(0, 'accepted'), answer)
  }
})

test('accept rate limit: a postponed order is answered exactly once', async (t) => {
  const table: [string, (kid: TestKid) => void, string, string][] = [
    ['when the pause ends', () => {}, '', 'accepted 3 3'],
    ['when the kid drains', (kid) => kid.loop.stopAccepting(), 'accepted 3 0', ''],
    ['when an overload starts', (kid) => kid.send('lifo'), 'accepted 3 0', ''],
  ]
  for (const [title, act, earlyAnswer, lateAnswer] of table) {
    const kid = createSaturatedKid()
    kid.connect(5)
    kid.order('accept', 2)
    kid.take()
    kid.order('accept', 3)
    act(kid)
    const answers = [kid.takeAfter(49, 'accepted'), kid.takeAfter(1, 'accepted')]
    kid.send('lifo')
    t.strictSame([...answers, kid.take('accepted')], [earlyAnswer, lateAnswer, ''], title)
  }
})
