/** Tests how a server starts, fails and stops, with fake kids and a fake clock. */

import { existsSync, readlinkSync } from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { test } from 'tap'
import { KidError } from '../../../../src/common/errors.js'
import type { Handover } from '../../../../src/parent/loop/features.js'
import { openListener } from '../../../../src/system/sockets/open-listener.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'
import { pollUntil } from '../../../support/harness/fake-clock.js'
import { listOpenFds } from '../../../support/harness/processes.js'
import { connectClient } from '../../system/observe.js'
import { comesUp, crashes, createFakeServer, hangs, outcomeOf, settle } from './fake-server.js'

test("lifecycle: calls and awaits the features' hooks in order, and leaves no timer", async (t) => {
  const slowly = (name: string) => async () => {
    await settle()
    fake.calls.push(name)
  }
  const warning = { event: 'tls.certificate_not_valid', message: 'careful' } as const
  const hook = { checkOptions: () => [warning], open: slowly('opened'), close: slowly('closed') }
  const fake = createFakeServer(t, { kids: 2 }, { hook })
  const { server, lines, calls } = fake
  t.strictSame([server.state, server.url, server.status().phase], ['new', '', 'new'])
  const started = server.start()
  t.equal(server.state, 'starting')
  await started
  const address = `unix:${fake.directory}/s`
  t.strictSame([server.state, server.url], ['running', address])
  t.strictSame(lines.slice(0, 2), [
    'warn: careful',
    `info: ready: 2 kids on ${address}, pid ${process.pid}`,
  ])
  await t.rejects(server.start(), /can be started only once/)
  await server.stop()
  t.strictSame(calls.join(', ').split(', reloaded false, '), [
    'opened, begin, ready, event ready',
    'event stop, close, closed',
  ])
  t.strictSame(fake.kid(1).received, ['terms 1000 AT 30000', 'leave'])
  t.strictSame([server.state, fake.clock.timerCount], ['stopped', 0])
})

test('lifecycle: a server that never started stops at once', async (t) => {
  const { server, calls } = createFakeServer(t)
  t.strictSame(
    [await server.detached(), await server.requestConnectionReport(1, 1)],
    [[], undefined],
  )
  await server.parkAndWait()
  await server[Symbol.asyncDispose]()
  t.strictSame([server.state, calls], ['stopped', ['event stop', 'close']])
})

/** An upgrade's handover without listeners, whose calls are recorded. */
function fakeHandover() {
  const calls: string[] = []
  const handover = {
    firstKid: 7,
    claimListeners: () => [],
    confirmTakeover: () => calls.push('answer'),
    discard: (why: string) => calls.push(why),
  }
  return { calls, takeHandover: () => handover as unknown as Handover }
}

test('lifecycle: a failed feature hook closes the listeners, and is reported to the old parent', async (t) => {
  const { calls: handoverCalls, takeHandover } = fakeHandover()
  const hook = { open: () => Promise.reject(new Error('no way')), close: settle }
  const { server, calls, directory, lines } = createFakeServer(t, {}, { hook, takeHandover })
  await t.rejects(server.start(), /no way/)
  t.equal(await Promise.race([server.closed.catch(() => 'closed'), nextTurn()]), 'closed')
  t.strictSame([calls, handoverCalls, lines], [['close'], ['no way'], []])
  t.notOk(existsSync(`${directory}/s`))
})

for (const [graceful, state] of [
  [true, 'draining'],
  [false, 'quitting'],
] as const) {
  test(`lifecycle: a server that is ${state} right after start() never emits ready`, async (t) => {
    const { server, calls } = createFakeServer(t)
    const started = server.start()
    const stopped = server.stop({ graceful })
    t.equal(server.state, state)
    await Promise.all([started, stopped])
    t.notMatch(calls.join(), 'ready')
  })
}

test('lifecycle: the new parent of an upgrade answers when it is up, and does not retry', async (t) => {
  const { calls, takeHandover } = fakeHandover()
  const fake = createFakeServer(t, { retryStart: 'on' }, { takeHandover })
  await fake.start()
  t.strictSame([calls, fake.server.status().kids[0]?.number], [['answer'], 7])
  t.notOk(fake.parent.state.settings.retriesStart)
})

test('lifecycle: after readyTimeout, the server is ready if at least one kid is up', async (t) => {
  const fake = createFakeServer(t, { kids: 2, readyTimeout: 400 })
  fake.newKid = (kid) => (kid === fake.kid(1) ? comesUp(kid) : hangs())
  const started = fake.server.start()
  await pollUntil(() => fake.kids.length === 2)
  await fake.advance(399)
  t.equal(await outcomeOf(started), 'pending')
  await fake.advance(1)
  t.equal(await outcomeOf(started), 'resolved')
  t.match(fake.lines.join('\n'), 'info: ready: 1 kid on')
})

test('lifecycle: a pool that starts empty is ready at once, and the log notes "localhost only"', async (t) => {
  const pool = { kids: undefined, startKids: 0, minSpare: 0, listen: '127.0.0.1:0' }
  const { server, lines, kids } = createFakeServer(t, pool)
  await server.start()
  t.match(lines[0], /^info: ready: 0 kids on 127.0.0.1:\d+, pid \d+, localhost only$/)
  t.match(server.url, /^tcp:\/\/127.0.0.1:\d+$/)
  t.strictSame(kids, [])
})

test("lifecycle: a failed start includes the kid's final error output, and emits no stop event", async (t) => {
  const fake = createFakeServer(t)
  fake.newKid = crashes
  await t.rejects(fake.server.start(), {
    message: 'no kid can start: Error: no db',
    cause: 'Error: no db',
  })
  t.notMatch(fake.calls.join(), 'event')
})

test('retryStart: logs each failed attempt with its stack trace, until a kid is up', async (t) => {
  const fake = createFakeServer(t, { retryStart: 'on' })
  fake.newKid = crashes
  const started = fake.server.start()
  await pollUntil(() => fake.calls.includes('event startFailed'))
  t.match(fake.lines.slice(-2), [
    'warn: at main',
    /^error: no kid can start: Error: no db; retrying in /,
  ])
  fake.newKid = comesUp
  await fake.advance(2_000)
  t.equal(await outcomeOf(started), 'resolved')
})

test('retryStart with watch: the log names the delay, and does not claim to wait for a file', async (t) => {
  const fake = createFakeServer(t, { retryStart: 'on', watch: 'on' })
  fake.newKid = crashes
  const started = fake.server.start()
  await pollUntil(() => fake.calls.includes('event startFailed'))
  t.match(fake.lines.at(-1), /; retrying in /)
  fake.newKid = comesUp
  await fake.advance(2_000)
  t.equal(await outcomeOf(started), 'resolved')
})

for (const [codes, outcome] of [
  [[0, 0], 'resolved'],
  [[0, 1], 'a kid has failed, and autoRestart is off'],
  [[1, 1], '2 kids have failed, and autoRestart is off'],
] as const) {
  test(`autoRestart off: the server stops after its kids exit with ${codes.join(' and ')}`, async (t) => {
    const fake = createFakeServer(t, { kids: 2, autoRestart: 'off' })
    await fake.start()
    for (const [index, code] of codes.entries()) fake.kid(index + 1).exit({ code })
    t.equal(await outcomeOf(fake.server.closed), outcome)
    t.equal(fake.lines.join().includes('the last kid has finished'), outcome === 'resolved')
  })
}

test('stopDelay: old and new kids keep serving, and a second stop does not shorten the delay', async (t) => {
  const fake = createFakeServer(t, { stopDelay: 1_000 })
  const { server } = fake
  await fake.start()
  void server.stop()
  void server.stop()
  server.resize(1)
  await fake.advance(999)
  t.strictSame(
    fake.kids.map(({ received }) => received),
    [['closing'], ['closing']],
  )
  t.equal(server.state, 'stopDelay')
  await fake.advance(1)
  t.equal(server.state, 'stopped')
})

test('stopDelay: holds after SIGINT, of which a kid that starts meanwhile learns too', async (t) => {
  const fake = createFakeServer(t, { stopDelay: 1_000 })
  await fake.start()
  fake.server.onInterrupt()
  void fake.server.stop()
  fake.server.resize(1)
  await fake.advance(999)
  for (const { received } of fake.kids) t.strictSame(received, ['closing', 'terms 0100'])
  t.strictSame([fake.kids.length, fake.server.state], [2, 'stopDelay'])
  await fake.advance(1)
  t.equal(fake.server.state, 'stopped')
})

test('lifecycle: the first fatal error stops the server without stopDelay, and rejects `closed`', async (t) => {
  const fake = createFakeServer(t, { stopDelay: 60_000 })
  await fake.start()
  for (const message of ['first', 'second']) fake.server.stopWithError(new KidError(message))
  t.equal(await outcomeOf(fake.server.closed), 'first')
  t.strictSame([fake.lines[0], fake.lines.at(-1)], ['error: first', 'info: stopped'])
})

for (const operation of ['stop', 'handOver'] as const) {
  test(`lifecycle: a ${operation} logs what it waits for, and a quick stop ends it`, async (t) => {
    const fake = createFakeServer(t)
    const { server, lines } = fake
    await fake.start()
    fake.kid(1).isBusy = true
    void (operation === 'stop' ? server.stop() : server.handOverListeners())
    t.strictSame([server.state, server.hasHandedOver], ['draining', operation === 'handOver'])
    await fake.advance(5_000)
    t.equal(lines.at(-1), 'info: waits for 1 kid to finish')
    t.strictSame(server.openListeners, [])
    t.equal(existsSync(`${fake.directory}/s`), operation === 'handOver', 'the socket file')
    const stopped = server.stop({ graceful: false })
    t.equal(server.state, 'quitting')
    await stopped
    t.equal(fake.kid(1).received.at(-1), 'SIGQUIT')
    t.notMatch(lines.join(), 'stops at once', 'only the beginning of a stop is logged')
  })
}

test('lifecycle: stop() rejects if a kid that could not be killed is still alive', async (t) => {
  const fake = createFakeServer(t, { kids: 2 })
  await fake.start()
  for (const kid of fake.kids)
    kid.exit({ unreaped: { tracerPid: 1, isAlive: () => kid === fake.kid(2) } })
  await t.rejects(fake.server.stop(), /killing process \d+ \(kid 2\)[^,]*still alive/)
})

test('parked server: waits for the last kid, and a reload resumes the server', async (t) => {
  const fake = createFakeServer(t, { kids: 2 })
  const { server } = fake
  await fake.start()
  fake.kid(2).isBusy = true
  const parked = server.parkAndWait()
  t.strictSame([await outcomeOf(parked), server.state], ['pending', 'parked'])
  fake.kid(2).exit({ code: 0 })
  t.equal(await outcomeOf(parked), 'resolved')
  await server.reloads.restartKids()
  await settle()
  t.strictSame([server.state, server.status().states.idle], ['running', 2])
})

test('lifecycle: a stop closes shed connections and the files that kids are started from', async (t) => {
  const fake = createFakeServer(t, { overload: 'abrupt', overloadReply: 'busy' })
  await fake.start()
  const files = fake.parent.files.map((fd) => `${fd} -> ${readlinkSync(`/proc/self/fd/${fd}`)}`)
  const client = await connectClient({ path: `${fake.directory}/s`, allowHalfOpen: true })
  t.teardown(() => client.destroy())
  t.equal(fake.parent.shedConnections(0), 1)
  await fake.server.stop({ graceful: false })
  t.equal(fake.clock.timerCount, 0, 'no connection is left to time out')
  t.strictSame(
    listOpenFds().filter((entry) => files.includes(entry)),
    [],
  )
})

test('drain terms: precede a `leave` outside a turn, and follow the `leaving` of a kid', async (t) => {
  const fake = createFakeServer(t, { kids: 2 })
  await fake.start()
  fake.kid(2).send('leaving recycle')
  await settle()
  fake.parent.dispatch({ type: 'park' })
  await settle()
  t.strictSame(
    [fake.kid(1).received, fake.kid(2).received],
    [['terms 0000 AT 30000', 'leave'], ['terms 0000 AT 30000']],
  )
  fake.kid(2).exit({ code: 0 })
})

test('lifecycle: a kid in another language gets `leave`, but no preforkd-specific commands', async (t) => {
  const fake = createFakeServer(t, { handler: undefined, kid: 'kid' })
  await fake.start()
  fake.server.onInterrupt()
  await fake.server.stop()
  t.strictSame(fake.kid(1).received, ['leave'])
})

test("addListener: an app's listener gets the next number, keeps its own, or reuses a closed one's", async (t) => {
  const guarded: number[] = []
  const listenerGuard = { watchListener: (number: number) => void guarded.push(number) }
  const fake = createFakeServer(t, {}, { listenerGuard })
  await fake.start()
  const path = `${fake.directory}/other`
  const listener = await openListener({ kind: 'unix', name: 'other', path }, 8)
  const { parent, server } = fake
  const numbers = [listener, listener].map((each) => parent.addListener(each))
  numbers.push(parent.addListener({ ...listener, name: 'renamed' }, 1))
  t.strictSame(
    [numbers, guarded],
    [
      [1, 1, 1],
      [1, 1, 1],
    ],
  )
  t.strictSame(
    [server.status().listeners[1]?.name, server.openListeners[1]?.key],
    ['renamed', `unix:${path}`],
  )
  await server.stop()
  t.notOk(existsSync(path), 'they are closed with the server')
})

test('server.url: has the scheme of the protocol, and localhost for a wildcard address', async (t) => {
  const { server } = createFakeServer(t)
  const tcp = { kind: 'tcp', port: 80 }
  for (const [serves, address, url] of [
    [{ kind: 'handler', protocol: 'http' }, { host: '::' }, 'http://localhost:80'],
    [{ kind: 'handler', protocol: 'scgi' }, { host: '0.0.0.0' }, 'scgi://localhost:80'],
    [{ kind: 'handler', protocol: 'http' }, { host: '::1', tls: true }, 'https://[::1]:80'],
    [{ kind: 'kid' }, { host: '::1', tls: true }, 'tls://[::1]:80'],
    [{ kind: 'kid' }, { host: '127.0.0.1' }, 'tcp://127.0.0.1:80'],
  ] as const) {
    const view = { options: { value: { serves } }, address: { value: { ...tcp, ...address } } }
    t.equal(Object.create(server, view).url, url)
  }
})

test("lifecycle: logs a hint if a Unix socket's default permissions let only its owner connect", async (t) => {
  for (const [query, umask, hasHint] of [
    ['', 0o022, true],
    ['', 0o002, false],
    ['?mode=0600', 0o022, false],
  ] as const) {
    await t.test(`unix:s${query} with umask ${umask.toString(8)}`, async (t) => {
      const originalUmask = process.umask(umask)
      t.teardown(() => void process.umask(originalUmask))
      const { server, lines } = createFakeServer(t, {
        listen: `unix:${shortTempDirectory(t)}/s${query}`,
      })
      await server.start()
      t.equal(lines.join().includes('only the user of this server can connect'), hasHint)
    })
  }
})
