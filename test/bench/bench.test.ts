/** Tests which measurements a benchmark takes if a server fails or a case shows harm. */

import { test } from 'tap'
import { Bench } from './bench.js'
import type { App } from './candidates.js'
import { LineCounter } from './line-kinds.js'
import { repeatHarmedCases } from './measure/harm.js'
import { sumYoungGenerationsMb } from './measure/memory.js'
import { fullPlan, quickPlan } from './plan.js'
import { mainServers, type Server } from './results.js'

void test('bench: servers that fail are reported, and the others are measured and stopped', async (t) => {
  const stopped: Server[] = []
  const logged: string[] = []
  const start = async (server: Server) => {
    if (server === 'watt') throw new Error('no start')
    return { server, stop: async () => void stopped.push(server) } as App
  }
  const bench = new Bench({
    plan: quickPlan,
    servers: mainServers,
    startApp: start,
    log: (line) => logged.push(line),
  })
  await bench.withApps(['watt', 'pm2', 'preforkd'], start, async (apps) => {
    for (let round = 0; round < 6; round++) {
      await bench.measureInTurns('scenario', round, apps, async ({ server }) => {
        if (server === 'pm2') throw new Error('no answer')
        return { round }
      })
    }
  })

  t.strictSame(
    bench.samples.map(({ server, round }) => `${server} ${round}`),
    [0, 1, 2, 3, 4, 5].map((round) => `preforkd ${round}`),
  )
  t.strictSame(
    logged.filter((line) => line.startsWith('FAILED')),
    [...Array(2).fill('FAILED: Watt: no start'), ...Array(4).fill('FAILED: pm2: no answer')],
    'a start is tried twice, and a server is left out after four failures',
  )
  t.equal(bench.failures.length, 6)
  t.strictSame(stopped, ['pm2', 'preforkd'])
})

void test('bench: only a harmed case is repeated alone, and for all its rounds', async (t) => {
  const bench = new Bench({
    plan: fullPlan,
    servers: [],
    startApp: () => Promise.reject(),
    log() {},
  })
  const record = (scenario: string, served: number, round = 0) =>
    bench.samples.push(
      { scenario, round, server: 'preforkd', figures: { served } },
      { scenario, round, server: 'fifo', figures: { served: 100 } },
    )
  record('stall, new', 50)
  record('stall, kept-alive', 100)
  const repeats: string[] = []
  bench.measureFresh = async (scenario, round) => {
    repeats.push(scenario)
    record(scenario, 100, round)
  }
  await repeatHarmedCases(bench, ['stall'])
  t.strictSame(repeats, Array(fullPlan.harm.rounds).fill('stall, new, alone'))
})

void test('bench: the young generations are the latest ones of the threads that still run', async (t) => {
  const mb = 2 ** 20
  const records = [`7 0 ${mb}`, `7 1 ${2 * mb}`, `8 0 ${64 * mb}`, `7 0 ${4 * mb}`, '7 1 9']
  t.equal(sumYoungGenerationsMb(records.join('\n'), [7]), 6, 'without a line that is cut off')
})

void test('bench: log lines are counted across reads, and a gap or a repeat fails', async (t) => {
  const counter = new LineCounter()
  for (const piece of ['<7-1>\n<8-1>\nother\n<7', '-2>', '\n']) counter.add(piece)
  t.equal(counter.count, 3)
  t.throws(() => counter.add('<7-4>\n'), /line 4 of pid 7 came in place of line 3/)
  t.throws(() => counter.add('<8-1>\n'), /line 1 of pid 8 came in place of line 2/)
})
