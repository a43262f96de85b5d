/** An app's autoscaling pool under simulated loads. */

import { test } from 'tap'
import { buildScenario } from '../../../../src/tools/simulate/scenarios.js'
import { runScenario } from '../../../../src/tools/simulate/sizing/run-scenario.js'

interface Load {
  cores: number
  rate: number
  service: string
  seconds: number
}

async function simulate({ cores, rate, service, seconds }: Load, options = {}) {
  const flags = { cores: `${cores}`, rate: `${rate}/s`, service, clients: `${rate * seconds}` }
  const readConfiguration = async () => ({
    explicitOptions: { app: 'a.js', single: 'off' as const, ...options },
  })
  const { samples, unservedCount } = runScenario(await buildScenario(flags, '/', readConfiguration))
  return {
    unservedCount,
    sizesFrom: (second: number) =>
      samples.filter(({ atSeconds }) => atSeconds >= second).map(({ kidsUp }) => kidsUp),
    secondsUntil: (size: number) =>
      samples.find(({ kidsUp }) => kidsUp >= size)?.atSeconds ?? Number.NaN,
  }
}

/** A limit on slots keeps Apache's rule. */
const apache = { slots: 100 }

test('autoscaling: only blocking requests take an app beyond its CPU cores', async (t) => {
  for (const [service, rate, size] of [
    ['1ms cpu + 8s wait', 100, 2],
    ['10ms cpu', 195, 2],
    ['30ms block', 500, 16],
  ] as const) {
    const load = { cores: 2, rate, service, seconds: 10 }
    const { sizesFrom, unservedCount } = await simulate(load)
    t.strictSame([Math.max(...sizesFrom(0)), unservedCount], [size, 0], service)
    t.ok(Math.max(...(await simulate(load, apache)).sizesFrom(0)) > 4, `${service}, with slots`)
  }
})

test("autoscaling: a busy app reaches 16 cores at most 2 s later than by Apache's rule", async (t) => {
  const load = { cores: 16, rate: 1_500, service: '10ms cpu', seconds: 6 }
  const seconds = (await simulate(load)).secondsUntil(16)
  const secondsOfApache = (await simulate(load, apache)).secondsUntil(16)
  t.ok(seconds <= secondsOfApache + 2, `${seconds} s against ${secondsOfApache} s`)
})

test('autoscaling: minSpare adds its spares to what the load can use, and no more', async (t) => {
  const load = { cores: 2, rate: 195, service: '10ms cpu', seconds: 10 }
  for (const [minSpare, size] of [
    [1, 2],
    [3, 4],
    [8, 9],
  ]) {
    const { sizesFrom, unservedCount } = await simulate(load, { minSpare })
    t.strictSame([Math.max(...sizesFrom(0)), unservedCount], [size, 0], `minSpare ${minSpare}`)
  }
})

test('autoscaling: a steady load keeps a steady size', async (t) => {
  for (const [service, rate] of [
    ['50ms cpu + 20ms wait', 80],
    ['exp 50ms block', 70],
  ] as const) {
    const sizes = (await simulate({ cores: 16, rate, service, seconds: 200 })).sizesFrom(40)
    const retiredCount = sizes.filter((size, at) => size < (sizes[at - 1] ?? 0)).length
    t.equal(retiredCount, 0, `${service}: ${sizes.filter((size, at) => size !== sizes[at - 1])}`)
  }
})

test('autoscaling: a pool shrinks although its kids always have requests', async (t) => {
  const load = { cores: 2, rate: 100, service: '1ms cpu + 2s wait', seconds: 45 }
  // With a limit on slots, the four spares come on top of the kids that are accepting a client.
  for (const [options, size] of [
    [{}, 4],
    [{ slots: 200 }, 6],
  ] as const) {
    const { sizesFrom, unservedCount } = await simulate(load, { startKids: 12, ...options })
    t.strictSame([sizesFrom(10)[0], sizesFrom(0).at(-1), unservedCount], [12, size, 0])
  }
})
