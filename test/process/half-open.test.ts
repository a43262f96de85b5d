/**
 * Whether a half-closed client gets its response, depending on the option and the export
 * `allowHalfOpen`.
 */

import { handler, type ServerOptions, withServer } from '../harness/served.js'

const heard = /^heard hello$/

/**
 * Tests a client that half-closes right after its request, against a handler that responds a moment
 * later.
 */
function hears(title: string, options: ServerOptions, answered: boolean): void {
  withServer(
    `half-close with ${title}: the response ${answered ? 'reaches the client' : 'is lost and logged'}`,
    { kids: 1, ...options },
    async (t, served) => {
      const { text } = await served.ask({ send: 'hello', halfClose: true })
      if (answered) t.match(text, heard)
      else {
        t.equal(text, '')
        const line = await served.logged(/a response was lost: the connection was already closed/)
        t.equal(line.level, 20, 'logged at debug level, because any client can cause it')
      }
      await served.until(() => served.counters.done === 1)
    },
  )
}

hears('a pending promise', handler('answers-at-the-end'), true)
hears(
  'a pending promise and allowHalfOpen off',
  { ...handler('answers-at-the-end'), allowHalfOpen: 'off' },
  false,
)
hears('a handler that has returned', handler('answers-at-the-end-too-late'), false)
hears(
  'a handler that has returned and allowHalfOpen on',
  { ...handler('answers-at-the-end-too-late'), allowHalfOpen: 'on' },
  true,
)
hears(
  'a module that exports allowHalfOpen',
  { ...handler('answers-at-the-end-later'), allowHalfOpen: 'off' },
  true,
)
