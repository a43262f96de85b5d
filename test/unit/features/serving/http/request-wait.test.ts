/** A request that waits for a slot is shielded from Node's timeouts and from the client's EOF. */

import type { Socket } from 'node:net'
import { type Test, test } from 'tap'
import { RequestWait } from '../../../../../src/features/serving/http/request-wait.js'
import { FakeClock, runTurns } from '../../../../support/harness/fake-clock.js'

const timeoutResponse = 'HTTP/1.1 408 Request Timeout\r\nConnection: close\r\n\r\n'

function setUp(t: Test, timeout = 0) {
  const clock = new FakeClock(t)
  const events: unknown[] = []
  const state = { isComplete: false, hasResponse: false, runsWithoutClient: false }
  const socket = {
    timeout,
    writable: true,
    destroyed: false,
    holdsEnd: undefined as ((resume: () => void) => boolean) | undefined,
    setTimeout: (ms: number) => events.push(ms),
    write: (text: string) => events.push(text),
    destroy: () => events.push('destroyed'),
  }
  const wait = new RequestWait(socket as unknown as Socket, {
    isComplete: () => state.isComplete,
    hasResponse: () => state.hasResponse,
    runsWithoutClient: () => state.runsWithoutClient,
  })
  return { clock, events, state, socket, wait }
}

test("RequestWait: delays the client's EOF until a waiting request that will still run has started", async (t) => {
  const { events, state, socket, wait } = setUp(t, 700)
  const sendEof = () => socket.holdsEnd?.(() => events.push('EOF'))
  t.equal(sendEof(), false)
  state.runsWithoutClient = true
  t.equal(sendEof(), true)
  wait.end()
  wait.end()
  t.strictSame(events, [700], 'server.timeout restarts, and the app gets the request first')
  t.equal(sendEof(), undefined)
  await runTurns()
  t.strictSame(events, [700, 'EOF'])
})

for (const when of ['during', 'after']) {
  test(`RequestWait: a timeout ${when} the wait for a slot is extended once, by the wait's length`, async (t) => {
    const { clock, events, wait } = setUp(t)
    const postpone = () => wait.postponeTimeout(() => false)
    if (when === 'during') t.equal(postpone(), true)
    clock.advance(300)
    wait.end()
    if (when === 'after') {
      clock.advance(1_000)
      t.equal(postpone(), true)
    }
    t.equal(postpone(), false)
    clock.advance(299)
    t.strictSame(events, [])
    clock.advance(1)
    t.strictSame(events, [timeoutResponse, 'destroyed'])
  })
}

const rows: [name: string, changes: object, expected: string[]][] = [
  ['the request is complete', { isComplete: true }, []],
  ['the socket is closed', { destroyed: true }, []],
  ['the app handles clientError', { isHandled: true }, []],
  ['the response has started', { hasResponse: true }, ['destroyed']],
  ['the socket has ended', { writable: false }, ['destroyed']],
]
for (const [name, changes, expected] of rows) {
  test(`RequestWait: an extended timeout sends no 408 if ${name}`, async (t) => {
    const { clock, events, state, socket, wait } = setUp(t)
    wait.postponeTimeout(() => 'isHandled' in changes)
    wait.end()
    for (const each of [state, socket]) Object.assign(each, changes)
    clock.advance(1)
    t.strictSame(events, expected)
  })
}

for (const hasStarted of [false, true]) {
  const outcome = hasStarted ? 'not once it has started' : 'while it waits'
  test(`RequestWait: a fully received request postpones a client timeout, ${outcome}`, async (t) => {
    const { state, wait } = setUp(t)
    state.isComplete = true
    if (hasStarted) wait.end()
    const isPostponed = wait.postponeTimeout(() => false)
    t.equal(isPostponed, !hasStarted)
  })
}
