/** What a user can see of the round: the trace log, the event `accepted`, and a spared kid. */

import { signal } from '../../support/harness/processes.js'
import { handlerOptions, withServer } from '../../support/harness/test-server.js'

withServer(
  'the trace log and the event accepted can each be turned on while the server runs',
  { ...handlerOptions('says-its-pid'), kids: 1 },
  async (t, served) => {
    const exchange = async (count: number) => {
      await served.exchange()
      await served.event('done', undefined, count)
    }
    await exchange(1)
    const answers: unknown[] = []
    served.server.once('order', () => served.server.once('accepted', (each) => answers.push(each)))
    await exchange(2)
    t.strictSame(answers, [{ kid: 1, seq: 2, count: 1 }])
    served.server.log.level = 'trace'
    await exchange(3)
    t.strictSame(
      served.log.filter(({ level }) => level === 10).map(({ msg }) => msg),
      [
        'order 3 to kid 1: accept 1 connection',
        'kid 1 on order 3: accepted 1',
        'kid 1 on order 3: done 1',
      ],
    )
  },
)

withServer(
  'a kid under SIGSTOP that outlives the default acceptTimeout is logged',
  {
    ...handlerOptions('says-its-pid'),
    kids: 2,
    logs: [/ is stopped by a signal, .* killed once clients wait/],
  },
  async (t, served) => {
    await served.until(() => served.server.status().states.idle === 2)
    // Only the kid that gets the first order stays stopped.
    for (const each of served.livePids) await signal(each, 'SIGSTOP')
    served.server.once('order', ({ kid }) => process.kill(served.pid(kid === 1 ? 2 : 1), 'SIGCONT'))
    t.equal((await served.exchange()).result, 'ok')
    const pid = served.pid((await served.event('order')).kid)
    t.has(await served.logged(/is stopped by/), { event: 'kid.suspended', kidPid: pid })
    await signal(pid, 'SIGCONT')
    t.strictSame(served.counters.kills, {})
  },
)
