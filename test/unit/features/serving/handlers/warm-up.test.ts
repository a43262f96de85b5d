/** The warm-up of a kid: its requests, its restricted `kid` object, and its warnings. */

import { Socket } from 'node:net'
import { type Test, test } from 'tap'
import { attach } from '../../../../../src/features/serving/handlers/warm-up.js'
import type { KidService } from '../../../../../src/kid/lifecycle/feature.js'
import type { KidProcess } from '../../../../../src/kid/lifecycle/kid-process.js'
import type { Serve } from '../../../../../src/kid/runtime/contract.js'
import type { Kid } from '../../../../../src/kid/runtime/handler/handler.js'
import { KidHandle } from '../../../../../src/kid/runtime/loop/kid-handle.js'
import { TestKid, type TestKidOptions } from '../../../kid/runtime/loop/test-kid.js'
import { createLoggingKid } from './fakes.js'

/** Runs a warm-up. Returns the log lines, and what reached the kid. */
async function warmUp(t: Test, service: Partial<KidService>, options: TestKidOptions = {}) {
  const { parts: handleDependencies, log: actions } = new TestKid({
    readyTimeout: 600_000,
    ...options,
  })
  const { kid, lines } = createLoggingKid()
  const { restore } = t.intercept(KidHandle.prototype, 'log', { get: () => kid.log })
  await attach({ handleDependencies } as KidProcess).warmUp?.(service as KidService)
  restore()
  return { lines, actions }
}

/** Answers each request with `response`, and reports the close a turn late. */
function createServer(response: string, onRequest = (_count: number) => {}) {
  const server = { requests: [] as string[], open: 0, maxOpen: 0 }
  const serve: Serve = (fd) => ({
    client: '',
    destroy() {},
    start({ closed }) {
      server.maxOpen = Math.max(server.maxOpen, ++server.open)
      const socket = new Socket({ fd }).once('data', (data) => {
        onRequest(server.requests.push(String(data).split(' HTTP/1.1\r\n')[0] as string))
        socket.end(response)
      })
      socket.once('close', () => setImmediate(() => server.open-- && closed()))
    },
  })
  return { server, serve }
}

test('warm-up: sends its requests sequentially for 300 ms, and then calls the warm hook', async (t) => {
  const startedAt = performance.now()
  let nowMs = startedAt
  const { server, serve } = createServer('response', (count) => (nowMs = startedAt + count * 100))
  const warm = () => server.requests.push(`warm with ${server.open} open`)
  Object.defineProperty(performance, 'now', { value: () => nowMs, configurable: true })
  const { lines } = await warmUp(t, { serve, hooks: { warm, warmRequests: ['GET /', 'POST /a'] } })
  Reflect.deleteProperty(performance, 'now')
  t.strictSame(server.requests, ['GET /', 'POST /a', 'GET /', 'warm with 0 open'])
  t.strictSame([server.maxOpen, lines], [1, []])
})

test('warm-up: a failure only logs a warning', async (t) => {
  const warmRequests = ['GET /']
  const { serve } = createServer('')
  const tcp = { kind: 'handler', path: 'handler.js', protocol: 'tcp' } as const
  const table: [Partial<KidService>, TestKidOptions, string | undefined][] = [
    [{}, { serves: tcp }, undefined],
    [{ hooks: { warmRequests } }, { serves: tcp }, 'warmRequests requires protocol http'],
    [{ hooks: { warm: () => Promise.reject(new Error('a bug')) } }, {}, 'a bug'],
    [
      { hooks: { warm: () => new Promise(() => {}) } },
      { readyTimeout: 2 },
      'warming up the handler took longer than half of readyTimeout',
    ],
    [{ serve, hooks: { warmRequests } }, {}, 'GET / got no response'],
  ]
  const listenerCount = process.listenerCount('uncaughtException')
  // A frozen clock, so that the first request is sent on a slow machine too.
  const nowMs = performance.now()
  Object.defineProperty(performance, 'now', { value: () => nowMs, configurable: true })
  t.teardown(() => Reflect.deleteProperty(performance, 'now'))
  for (const [service, options, reason] of table) {
    const { lines } = await warmUp(t, service, options)
    t.strictSame(
      lines,
      reason ? [`warn: the warm-up failed, so the first requests may be slow: ${reason}`] : [],
    )
  }
  t.equal(process.listenerCount('uncaughtException'), listenerCount, 'later errors end the kid')
})

test('warm-up: kid.shutdown, recycle, detach and send throw until it is over', async (t) => {
  let keptKid = {} as Kid
  const warm = (kid: Kid) => {
    keptKid = kid
    t.throws(() => kid.shutdown(), /cannot stop the server during warm-up/)
    t.throws(() => kid.recycle(), /cannot recycle during warm-up/)
    t.throws(() => kid.detach({} as never, {} as never), /cannot detach a connection during/)
    t.throws(() => kid.send('type'), /cannot use messages during warm-up/)
  }
  const { lines, actions } = await warmUp(t, { hooks: { warm } })
  t.strictSame([lines, actions], [[], []])
  keptKid.shutdown({ now: true })
  keptKid.recycle()
  t.strictSame(actions, ['shutdown now', 'recycle'])
})
