/** How long an app may keep working for a client that has disconnected, with mocked timers. */

import { IncomingMessage, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
import { mock } from 'node:test'
import { test } from 'tap'
import { Abandoned, countListeners, noteApp } from '../../../src/features/http/abandoned.js'

function abandon(promise?: Promise<unknown>): Abandoned {
  const request = new IncomingMessage(new Socket())
  request.complete = true
  const response = new ServerResponse(request)
  noteApp(response, 0, promise)
  return new Abandoned(response, false)
}

const never = new Promise(() => {})

test('Abandoned: a forgotten request holds its slot for 30 s, and later ones for 0.5 s', async (t) => {
  mock.timers.enable({ apis: ['setTimeout'] })
  t.teardown(() => mock.timers.reset())
  const [first, promised, expired] = [abandon(), abandon(never), abandon(never)]
  expired.expire()
  mock.timers.tick(500)
  t.strictSame([first.isOver, promised.isOver, expired.isOver], [false, false, true])
  mock.timers.tick(29_400)
  t.strictSame([first.isOver, promised.isOver], [false, false])
  mock.timers.tick(100)
  t.strictSame([first.isOver, promised.isOver], [true, true])

  const [second, again] = [abandon(), abandon(never)]
  mock.timers.tick(500)
  t.strictSame(
    [second.isOver, again.isOver],
    [true, false],
    'a pending promise still gets the full time',
  )
  mock.timers.tick(29_500)
  t.ok(again.isOver)
})

test("an app's own `stream` on an HTTP/1 response is not taken for an HTTP/2 stream", async (t) => {
  mock.timers.enable({ apis: ['setTimeout'] })
  t.teardown(() => mock.timers.reset())
  // Total.js adds such a method to every response.
  for (const stream of [() => {}, 'name', new Socket().on('close', () => {})]) {
    const response = new ServerResponse(new IncomingMessage(new Socket()))
    Object.assign(response, { stream })
    t.equal(countListeners(response), 0)
    noteApp(response, 0, undefined)
    t.doesNotThrow(() => new Abandoned(response, false))
  }
})
