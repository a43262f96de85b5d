/**
 * Whether a half-closed client gets its response, depending on the option and the export
 * `allowHalfOpen`.
 */

import {
  handlerOptions,
  type ServerOptions,
  withServer,
} from '../../support/harness/test-server.js'

const expectedResponse = /^heard hello$/

/**
 * Tests a client that half-closes right after its request, against a handler that responds a moment
 * later.
 */
function testHalfClose(title: string, options: ServerOptions, isAnswered: boolean): void {
  withServer(
    `half-close with ${title}: the response ${isAnswered ? 'reaches the client' : 'is lost and logged'}`,
    { kids: 1, ...options },
    async (t, served) => {
      const { text } = await served.exchange({ send: 'hello', halfClose: true })
      if (isAnswered) t.match(text, expectedResponse)
      else {
        t.equal(text, '')
        const line = await served.logged(/a response was lost: the connection was already closed/)
        t.equal(line.level, 20, 'logged at debug level, because any client can cause it')
      }
      await served.until(() => served.counters.done === 1)
    },
  )
}

testHalfClose('a pending promise', handlerOptions('answers-at-the-end'), true)
testHalfClose(
  'a pending promise and allowHalfOpen off',
  { ...handlerOptions('answers-at-the-end'), allowHalfOpen: 'off' },
  false,
)
testHalfClose(
  'a handler that has returned',
  {
    ...handlerOptions('answers-at-the-end-too-late'),
    logs: [/^a response was lost: .*allowHalfOpen: 'on'/],
  },
  false,
)
testHalfClose(
  'a handler that has returned and allowHalfOpen on',
  { ...handlerOptions('answers-at-the-end-too-late'), allowHalfOpen: 'on' },
  true,
)
testHalfClose(
  'a module that exports allowHalfOpen',
  { ...handlerOptions('answers-at-the-end-later'), allowHalfOpen: 'off' },
  true,
)

withServer(
  'half-close: neither a port check nor a quiet pipe keeps the only slot',
  { ...handlerOptions('pipes-a-feed'), kids: 1, firstByteTimeout: '1m' },
  async (t, served) => {
    t.equal((await served.exchange({ halfClose: true })).result, 'closed')
    const subscriber = served.client({ send: 'subscribe', halfClose: true })
    await subscriber.answered
    await served.exchange({ send: 'news', halfClose: true })
    t.equal((await subscriber.outcome).text, 'welcome news')
  },
)
