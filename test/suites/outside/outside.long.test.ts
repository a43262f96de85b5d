/**
 * Runs a deploy to three hosts behind HAProxy, and a pod replacement. `npm run suite -- outside`
 * has more scenarios.
 */

import { readdirSync, readFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { test } from 'tap'
import { childPids } from '../../support/harness/processes.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'
import { runScenario, scenarioSkipReason } from './run.js'
import { scenarios } from './scenarios.js'

useRealTimeScale()

for (const scenarioName of ['hosts/reload/haproxy/preforkd', 'pods/replace']) {
  const scenario = scenarios.find(({ name }) => name === scenarioName)
  if (scenario === undefined) throw new Error(`there is no scenario ${scenarioName}`)
  void test(`deployment: no request is lost in ${scenario.title}`, {
    skip: scenarioSkipReason(scenario),
  }, async (t) => {
    const before = namespaces()
    // An earlier test file in this process may have started esbuild's service.
    const earlierPids = childPids(process.pid)
    const result = await runScenario(scenario, 50)
    if (!('requests' in result)) throw new Error(`${scenarioName} has no load`)
    t.match(result, { lost: 0, twice: 0 })
    t.strictSame(result.unexplained, {})
    t.ok(result.posts > 50, `${result.posts} POSTs of ${result.requests} requests`)
    t.strictSame(namespaces(), before, 'no namespace or network interface is left')
    const newPids = childPids(process.pid).filter((pid) => !earlierPids.includes(pid))
    t.strictSame(newPids.map(commandOf), [], 'no process is left')
  })
}

function commandOf(pid: number): string {
  return readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ')
}

function namespaces(): string[] {
  return [...Object.keys(networkInterfaces()), ...namesIn('/run/netns')]
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder)
  } catch {
    return []
  }
}
