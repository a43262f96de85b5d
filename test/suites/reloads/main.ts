/**
 * Measures the check of a reload on real servers: `npm run suite -- reloads`. Arguments select the
 * scenarios whose names contain one of them. Needs nginx.
 */

import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { parseArgs, promisify } from 'node:util'
import type { Job } from './job.js'
import { badReleases, goodReleases, type Load } from './scenarios.js'
import type { ReloadResult } from './site.js'

const { values, positionals: words } = parseArgs({
  allowPositionals: true,
  options: {
    // The scenarios mostly wait.
    parallel: { type: 'string', default: '12' },
    // For each scenario with good releases.
    reloads: { type: 'string', default: '3' },
    'bad-reloads': { type: 'string', default: '1' },
  },
})

const loads: Load[] = [
  ...[false, true].flatMap((isProxied) =>
    [2, 4, 15, 200].map((rate) => ({ isProxied, rate, isSingle: false, startMs: 0 })),
  ),
  ...[500, 3_000, 8_000].flatMap((startMs) =>
    [4, 15].map((rate) => ({ isProxied: false, rate, isSingle: true, startMs })),
  ),
]

function describeLoad({ isProxied, isSingle, startMs, rate }: Load): string {
  if (isSingle) return `single, ${startMs / 1_000} s start, ${rate}/s`
  return `${isProxied ? 'nginx' : 'direct'}, ${rate}/s`
}

/** Resolves with its cell in the table. Rejects with what did not hold. */
type Scenario = (load: Load) => Promise<string>

async function runJob(job: Job): Promise<(ReloadResult & { cost?: number })[]> {
  const file = fileURLToPath(new URL('job.ts', import.meta.url))
  const args = [...process.execArgv, file, JSON.stringify(job)]
  return JSON.parse((await promisify(execFile)(process.execPath, args)).stdout)
}

function longestSeconds(results: readonly ReloadResult[]): number {
  return Math.round(Math.max(...results.map(({ seconds }) => seconds)))
}

const goodVerdicts = { passed: 0, 'not checked': 0, 'did worse': 0, failed: 0 }
const badVerdicts = { ...goodVerdicts }
const scenarios = new Map<string, Scenario>()
for (const [name, { failsFromRate = 0 }] of Object.entries(badReleases)) {
  scenarios.set(`bad: ${name}`, async (load) => {
    const results = await runJob({ name, load, reloads: Number(values['bad-reloads']) })
    for (const { verdict } of results) badVerdicts[verdict]++
    for (const { verdict, detail } of results) {
      if (load.rate < failsFromRate && verdict !== 'passed' && verdict !== 'failed') continue
      if (!detail.includes('failed the check')) throw new Error(`${verdict}: ${detail}`)
    }
    const deployed = results.find(({ verdict }) => verdict !== 'failed')
    if (deployed !== undefined) return deployed.verdict
    return `${Math.max(...results.map(({ cost = 0 }) => cost))} (${longestSeconds(results)} s)`
  })
}
for (const [name, { passesFromRate = Number.POSITIVE_INFINITY }] of Object.entries(goodReleases)) {
  scenarios.set(`good: ${name}`, async (load) => {
    const results = await runJob({ name, load, reloads: Number(values.reloads) })
    for (const { verdict } of results) goodVerdicts[verdict]++
    const falseAlarm = results.find(({ verdict }) => verdict === 'failed')
    if (falseAlarm !== undefined) throw new Error(falseAlarm.detail)
    for (const { verdict, detail } of results)
      if (verdict !== 'passed')
        console.log(`note  ${name}; ${describeLoad(load)}: ${verdict}: ${detail}`)
    const passedCount = results.filter(({ verdict }) => verdict === 'passed').length
    if (load.rate >= passesFromRate && passedCount < results.length)
      throw new Error(`only ${passedCount} of ${results.length} reloads passed`)
    return `${passedCount} (${longestSeconds(results)} s)`
  })
}

// Neighbors in the queue have different rates, so that the busiest do not run together.
const queue = [...scenarios]
  .flatMap(([name, run]) =>
    loads.map((load) => ({ title: `${name}; ${describeLoad(load)}`, run: () => run(load) })),
  )
  .filter(({ title }) => words.length === 0 || words.some((word) => title.includes(word)))
const cells = new Map<string, string>()

async function runQueue(): Promise<void> {
  for (let job = queue.shift(); job !== undefined; job = queue.shift()) {
    try {
      cells.set(job.title, await job.run())
      console.log(`ok    ${job.title}: ${cells.get(job.title)}`)
    } catch (error) {
      cells.set(job.title, 'FAIL')
      console.log(`FAIL  ${job.title}: ${error instanceof Error ? error.message : error}`)
    }
  }
}
await Promise.all(Array.from({ length: Number(values.parallel) }, runQueue))

console.log(
  '\nbad: failed requests (time to the verdict); good: reloads that passed (longest time)\n',
)
const printRow = (row: readonly string[]) => console.log(`| ${row.join(' | ')} |`)
printRow(['Release', ...loads.map(describeLoad)])
printRow(Array(loads.length + 1).fill('---'))
for (const name of scenarios.keys())
  printRow([name, ...loads.map((load) => cells.get(`${name}; ${describeLoad(load)}`) ?? '-')])
const formatCounts = (counts: typeof goodVerdicts) =>
  Object.entries(counts)
    .map(([verdict, count]) => `${count} ${verdict}`)
    .join(', ')
console.log(`\ngood releases: ${formatCounts(goodVerdicts)}`)
console.log(`bad releases: ${formatCounts(badVerdicts)}`)
process.exit([...cells.values()].includes('FAIL') ? 1 : 0)
