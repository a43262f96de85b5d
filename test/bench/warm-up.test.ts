import { test } from 'tap'
import { Bench } from './bench.js'
import { quickPlan } from './plan.js'
import { warmUp } from './warm-up.js'

/** `rates` has the requests per second of each server, or an error to fail with. */
async function warmUpServers(rates: Record<string, number | Error>) {
  const apps = Object.keys(rates).map((server, port) => ({ server, port }))
  const bench = new Bench({
    plan: quickPlan,
    servers: Object.keys(rates),
    log() {},
  } as never)
  const turns: number[] = []
  await warmUp(bench, apps as never, 300, async (port) => {
    turns.push(port)
    const rate = Object.values(rates)[port] as number | Error
    if (rate instanceof Error) throw rate
    return { requests: rate, perSecond: rate, failed: 0 }
  })
  return { turns: turns.map((port) => Object.keys(rates)[port]), failures: bench.failures }
}

test('warmUp: all servers take turns until the slowest is warm', async (t) => {
  t.strictSame(await warmUpServers({ preforkd: 1_000, pm2: 100 }), {
    turns: ['preforkd', 'pm2', 'preforkd', 'pm2', 'preforkd', 'pm2'],
    failures: [],
  })
})

test('warmUp: a server that fails is reported, and does not hold up the others', async (t) => {
  t.strictSame(await warmUpServers({ preforkd: 200, pm2: new Error('refused') }), {
    turns: ['preforkd', 'pm2', 'preforkd'],
    failures: [{ server: 'pm2', message: 'refused' }],
  })
})

test('warmUp: a server that answers nothing is reported after a bounded time', async (t) => {
  const { failures } = await warmUpServers({ preforkd: 1_000, pm2: 0 })
  t.strictSame(failures, [{ server: 'pm2', message: 'it answered only 0 warm-up requests' }])
})
