/** Runs a server in real gVisor. `npm run suite -- outside gvisor qemu` has more scenarios. */

import { spawnSync } from 'node:child_process'
import { test } from 'tap'
import type { DriverResult } from './platform-driver.js'
import { platformScenarios, runscFlags } from './platforms.js'
import { runScenario, scenarioSkipReason } from './run.js'

const scenario = platformScenarios.find(({ name }) => name === 'gvisor/brief')
if (scenario === undefined) throw new Error('there is no scenario gvisor/brief')

/** gVisor needs ptrace and user namespaces, which a container may deny. */
function sandboxSkipReason(): string | false {
  const { status, stderr } = spawnSync('runsc', [...runscFlags, 'do', 'true'], { encoding: 'utf8' })
  return status !== 0 && `gVisor does not run here: ${stderr.trim()}`
}

void test('gVisor: a server serves, reloads, replaces a killed kid and stops', {
  skip: scenarioSkipReason(scenario) || sandboxSkipReason(),
}, async (t) => {
  const result = (await runScenario(scenario, 40)) as DriverResult
  t.strictSame(result.unexplained, {}, "no request is lost except the killed kid's")
  t.ok(result.idlePercent < 50, `the idle parent does not spin: ${result.seen}`)
})
