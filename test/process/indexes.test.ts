/** A kid's index, as seen by handlers and by other kinds of kid. */

import type { PreforkerOptions } from 'preforkd'
import { fixture, foreign, handler, withServer } from '../harness/served.js'
import { environmentOf } from './bare-start.js'

withServer(
  'index: a handler has kid.index, and its child processes do not inherit it',
  { ...handler('says-its-index'), kids: 2, pick: 'fair' },
  async (t, served) => {
    const texts = [await served.ask(), await served.ask()].map(({ text }) => text.trim())
    t.strictSame(texts.sort(), ['0 0 1 false', '1 1 2 false'])
  },
)

const takesFd = fixture('servers/takes-fd.js')
const command = [process.execPath, takesFd, '--fd', '$(preforkd.sockets.web)']
for (const [what, options] of [
  ['a program', { program: 'cat' }],
  ['a kid in another language', foreign('behaves')],
  ['a server that accepts by itself', { server: command, listen: 'web=127.0.0.1:0' }],
] as const satisfies readonly (readonly [string, PreforkerOptions])[]) {
  withServer(`index: ${what} gets PREFORKD_INDEX`, { ...options, kids: 2 }, async (t, served) => {
    await served.event('idle', () => true, 2)
    const of = (kid: number) => environmentOf(served.pid(kid)).PREFORKD_INDEX
    t.strictSame([of(1), of(2)], ['0', '1'])
  })
}
