/** How long an app may keep working for a client that has disconnected, with mocked timers. */

import { IncomingMessage, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
import { mock } from 'node:test'
import { test } from 'tap'
import {
  AbandonedRequest,
  countCloseListeners,
  trackPendingResponse,
} from '../../../../../src/features/serving/http/abandoned.js'
import { AbandonedWork } from '../../../../../src/kid/runtime/abandoned-work.js'
import { FakeClock, runTurns } from '../../../../support/harness/fake-clock.js'

function abandon(promise?: Promise<unknown>): AbandonedWork {
  const request = new IncomingMessage(new Socket())
  request.complete = true
  const response = new ServerResponse(request)
  trackPendingResponse(response, 0, promise)
  return new AbandonedWork(new AbandonedRequest(response, false))
}

const pendingForever = new Promise(() => {})

// This comes first: once an app has leaked a response, every later one gets only 0.5 s.
test('abandoned request: an app that listens for the disconnect keeps its slot for only 0.5 s', async (t) => {
  const clock = new FakeClock(t, { timersOnly: true })
  const listener = () => {}
  type Prepare = (response: ServerResponse) => unknown
  const isDoneAfterGrace = (prepare: Prepare, promise?: Promise<unknown>) => {
    const response = new ServerResponse(new IncomingMessage(new Socket()))
    // These stand for listeners of Node.js, which are there before the app runs.
    for (const emitter of [response, response.req]) emitter.on('close', () => {})
    trackPendingResponse(response, countCloseListeners(response), promise)
    prepare(response)
    const abandoned = new AbandonedWork(new AbandonedRequest(response, false))
    clock.advance(500)
    return abandoned.hasEnded
  }
  const rows: [name: string, Prepare, isDoneDespitePromise: boolean][] = [
    ['close', (response) => response.on('close', listener), false],
    ['close of the request', ({ req }) => req.on('close', listener), false],
    ['aborted', ({ req }) => req.on('aborted', listener), false],
    ['drain', (response) => response.on('drain', listener), true],
    ['the rest of the body', ({ req }) => req.on('end', listener), true],
  ]
  for (const [name, prepare, isDoneDespitePromise] of rows) {
    t.equal(isDoneAfterGrace(prepare), true, name)
    t.equal(isDoneAfterGrace(prepare, pendingForever), isDoneDespitePromise, name)
  }
  const logger: Prepare = (response) => response.on('close', listener).on('finish', listener)
  t.equal(isDoneAfterGrace(logger), false, 'a logger does not stop the app')
  const hasWholeBody: Prepare = ({ req }) =>
    Object.assign(req.on('end', listener), { complete: true })
  t.equal(isDoneAfterGrace(hasWholeBody, pendingForever), false)
})

test('abandoned request: the first that never ends holds its slot for 30 s, later ones for 0.5 s', async (t) => {
  mock.timers.enable({ apis: ['setTimeout'] })
  t.teardown(() => mock.timers.reset())
  const [first, promised, expired] = [abandon(), abandon(pendingForever), abandon(pendingForever)]
  expired.endWithin(500)
  mock.timers.tick(500)
  t.strictSame([first.hasEnded, promised.hasEnded, expired.hasEnded], [false, false, true])
  mock.timers.tick(29_400)
  t.strictSame([first.hasEnded, promised.hasEnded], [false, false])
  mock.timers.tick(100)
  t.strictSame([first.hasEnded, promised.hasEnded], [true, true])

  const [second, again] = [abandon(), abandon(pendingForever)]
  mock.timers.tick(500)
  t.strictSame(
    [second.hasEnded, again.hasEnded],
    [true, false],
    'a pending promise still gets the full time',
  )
  mock.timers.tick(29_500)
  t.ok(again.hasEnded)
})

test('abandoned request: a `stream` property on an HTTP/1 response is not mistaken for HTTP/2', async (t) => {
  mock.timers.enable({ apis: ['setTimeout'] })
  t.teardown(() => mock.timers.reset())
  // Total.js adds such a method to every response.
  for (const stream of [() => {}, 'name', new Socket().on('close', () => {})]) {
    const response = new ServerResponse(new IncomingMessage(new Socket()))
    Object.assign(response, { stream })
    t.equal(countCloseListeners(response), 0)
    trackPendingResponse(response, 0, undefined)
    t.doesNotThrow(() => new AbandonedRequest(response, false))
  }
})

test("abandoned request: ends once, as soon as the app's promise settles or its response ends", async (t) => {
  new FakeClock(t, { timersOnly: true })
  for (const promise of [Promise.resolve(), pendingForever]) {
    let doneCount = 0
    const response = new ServerResponse(new IncomingMessage(new Socket()))
    trackPendingResponse(response, 0, promise)
    const abandoned = new AbandonedRequest(response, false, () => doneCount++)
    await runTurns()
    t.equal(abandoned.isAppWorking(false), promise === pendingForever)
    response.end()
    await runTurns()
    t.strictSame([doneCount, response.writableEnded], [1, true])
  }
})
