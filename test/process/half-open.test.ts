/** Clients that end their side and wait for an answer: who gets one, by the option and by what the handler module exports. */

import { handler, type ServerOptions, withServer } from '../harness/served.js'

const heard = /^heard hello$/

/** What a client that ends its side right after its words hears of a handler that answers a moment after that. */
function hears(title: string, options: ServerOptions, answered: boolean): void {
  withServer(
    `${title}: the answer ${answered ? 'reaches its client' : 'is lost, and the log says so'}`,
    { kids: 1, ...options },
    async (t, served) => {
      const { text } = await served.ask({ send: 'hello', halfClose: true })
      if (answered) t.match(text, heard)
      else {
        t.equal(text, '')
        const line = await served.logged(/a response was lost: the connection was already closed/)
        t.equal(line.level, 20, 'at debug: any client can bring it about')
      }
      await served.until(() => served.counters.done === 1)
    },
  )
}

hears('a promise that is pending', handler('answers-at-the-end'), true)
hears(
  'a promise that is pending, with allowHalfOpen off',
  { ...handler('answers-at-the-end'), allowHalfOpen: 'off' },
  false,
)
hears('a handler that has returned', handler('answers-at-the-end-too-late'), false)
hears(
  'a handler that has returned, with allowHalfOpen on',
  { ...handler('answers-at-the-end-too-late'), allowHalfOpen: 'on' },
  true,
)
hears(
  'a module that exports allowHalfOpen',
  { ...handler('answers-at-the-end-later'), allowHalfOpen: 'off' },
  true,
)
