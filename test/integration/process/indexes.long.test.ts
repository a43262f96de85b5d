/** A kid's index, as seen by handlers and by other kinds of kid. */

import type { PreforkerOptions } from 'preforkd'
import {
  fixture,
  foreignKidOptions,
  handlerOptions,
  withServer,
} from '../../support/harness/test-server.js'
import { environmentOf } from './bare-start.js'

withServer(
  'kid index: a handler has kid.index, and its child processes do not inherit it',
  { ...handlerOptions('says-its-index'), kids: 2, pick: 'fair' },
  async (t, served) => {
    const texts = [await served.exchange(), await served.exchange()].map(({ text }) => text.trim())
    t.strictSame(texts.sort(), ['0 0 1 false', '1 1 2 false'])
  },
)

const takesFd = fixture('servers/takes-fd.js')
const command = [process.execPath, takesFd, '--fd', '$(preforkd.sockets.web)']
for (const [what, options] of [
  ['a program', { program: 'cat' }],
  ['a kid in another language', foreignKidOptions('behaves')],
  ['a server that accepts by itself', { server: command, listen: 'web=127.0.0.1:0' }],
] as const satisfies readonly (readonly [string, PreforkerOptions])[]) {
  withServer(
    `kid index: ${what} gets PREFORKD_INDEX`,
    { ...options, kids: 2 },
    async (t, served) => {
      await served.event('idle', () => true, 2)
      const indexOfKid = (kid: number) => environmentOf(served.pid(kid)).PREFORKD_INDEX
      t.strictSame([indexOfKid(1), indexOfKid(2)], ['0', '1'])
    },
  )
}
