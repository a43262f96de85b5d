/** The PROXY header decides whether a connection reaches its handler. */

import t from 'tap'
import { attach } from '../../../../../src/features/serving/proxy-protocol/in-kids.js'
import { FakeClock, runTurns } from '../../../../support/harness/fake-clock.js'
import { connectPair } from '../../socket-pair.js'

t.test(
  'proxyProtocol: a valid header reaches the handler, and an invalid one is only logged',
  async (t) => {
    new FakeClock(t, { timersOnly: true })
    const feature = attach({
      startupInfo: { settings: { trustedProxies: ['127.0.0.1'] } },
      connections: { admitProxiedClient: () => true },
    } as never)
    const events: unknown[] = []
    const handler = await feature.wrapHandler?.(async ({ remoteAddress }) => {
      await runTurns()
      events.push(remoteAddress)
    })
    const kid = { log: { debug: (_: object, line: string) => events.push(line) } }
    for (const header of ['PROXY TCP4 192.0.2.7 192.0.2.8 1 2\r\n', 'GET / HTTP/1.1\r\n\r\n']) {
      const { socket, peer } = connectPair(t)
      Object.defineProperty(socket, 'remoteAddress', { value: '127.0.0.1', configurable: true })
      peer.write(header)
      await handler?.(socket, kid as never)
      events.push('settled')
    }
    t.match(events, ['192.0.2.7', 'settled', /did not send a valid PROXY header/, 'settled'])
  },
)
