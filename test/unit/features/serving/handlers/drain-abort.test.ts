/** What the reload check learns from a TCP connection that `kid.signal` has ended. */

import { test } from 'tap'
import { TcpConnection } from '../../../../../src/features/serving/handlers/tcp-connection.js'
import { observeConnectionOutcomes } from '../../../../../src/kid/runtime/connection-outcomes.js'
import { close, openSocketPair } from '../../../../../src/system/descriptors.js'

test('TcpConnection: one that kid.signal has aborted counts neither as good nor as failed', async (t) => {
  const outcomes: string[] = []
  observeConnectionOutcomes((outcome) => outcomes.push(outcome))
  t.teardown(() => observeConnectionOutcomes(undefined))
  const [fd, clientFd] = openSocketPair()
  const kid = { signal: AbortSignal.abort(), log: { debug() {} } }
  const connection = new TcpConnection(fd, kid as never, {
    handler: () => kid.signal.throwIfAborted(),
    halfOpen: 'auto',
    logDebug() {},
    warnOfLoss() {},
  })
  await new Promise<void>((closed) => connection.start({ complete() {}, clientGone() {}, closed }))
  close(clientFd)
  t.strictSame(outcomes, ['abandoned'])
})
