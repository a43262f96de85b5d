/**
 * `npm run suite -- outside`: runs deployment scenarios with real programs (proxies, sandboxes,
 * Kubernetes, Prometheus, systemd), most of them under load, and prints what the clients got.
 */

import { parseArgs } from 'node:util'
import { describeMachine } from '../../bench/environment.js'
import { runScenario, scenarioSkipReason } from './run.js'
import { scenarios } from './scenarios.js'

const usage = `npm run suite -- outside [--rate N] [WORD ...]
  --rate N     requests a second (default 200)
  WORD         only scenarios with one of these in their names: hosts/reload, cluster
scenarios:
${scenarios.map(({ name, title }) => `  ${name.padEnd(32)} ${title}\n`).join('')}`

const options = {
  rate: { type: 'string', default: '200' },
  help: { type: 'boolean', default: false },
} as const
const { values, positionals: words } = parseArgs({ allowPositionals: true, options })
const selectedScenarios = scenarios.filter(
  ({ name }) => words.length === 0 || words.some((word) => name.includes(word)),
)
if (values.help || selectedScenarios.length === 0) {
  process.stderr.write(usage)
  process.exit(2)
}
console.log(`${describeMachine()}\n${values.rate} requests a second, every third a POST`)
for (const scenario of selectedScenarios) {
  const skipReason = scenarioSkipReason(scenario)
  if (skipReason !== false) {
    console.log(`${scenario.name}: skipped: ${skipReason}`)
    continue
  }
  try {
    scenario.prepare?.()
    const result = await runScenario(scenario, Number(values.rate))
    if (!('requests' in result)) {
      console.log(`${scenario.title}\n  ${result.seen}`)
      continue
    }
    const { requests, lost, unexplained, twice, median, p99, slowest, seen } = result
    const unexplainedLosses = Object.entries(unexplained).map(([kind, times]) => `${times} ${kind}`)
    const figures = [
      `${requests} requests, ${lost} lost`,
      `unexplained: ${unexplainedLosses.join(', ') || 0}`,
      ...(twice > 0 ? [`${twice} POSTs served twice`] : []),
      `median ${median} ms, 99 % ${p99} ms, slowest ${slowest} ms`,
      seen,
    ]
    console.log(`${scenario.title}\n  ${figures.filter(Boolean).join('; ')}`)
    if (scenario.testsPreforkd && (unexplainedLosses.length > 0 || twice > 0)) process.exitCode = 1
  } catch (error) {
    console.log(`${scenario.title}\n  ${(error as Error).message}`)
    if (scenario.testsPreforkd) process.exitCode = 1
  }
}
