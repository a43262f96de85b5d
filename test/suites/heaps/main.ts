/**
 * Compares the leak guard with plain Node.js: `npm run suite -- heaps`. A healthy app that survives
 * under `node` must not be replaced, and a leak must be named and lose no request. Arguments select
 * the shapes whose names contain one of them.
 */

import { execFileSync } from 'node:child_process'
import { createRequire } from 'node:module'
import { parseArgs } from 'node:util'
import { modes, type Outcome, type Run, runShape } from './run.js'

const { healthyShapes, leaks } = createRequire(import.meta.url)('./shapes.cjs') as {
  healthyShapes: Record<string, unknown>
  leaks: Record<string, { leak(): void }>
}

const { values, positionals: words } = parseArgs({
  allowPositionals: true,
  options: {
    // The path of a Node.js to test. May be repeated.
    node: { type: 'string', multiple: true, default: [process.execPath] },
    heap: { type: 'string', default: '128' },
    parallel: { type: 'string', default: '4' },
  },
})

/** A cell of the table. */
function describeOutcome(outcome: Outcome): string {
  const { hasAborted, replacedCount, lostCount, requestCount, slowestMs } = outcome
  if (hasAborted) return 'aborted'
  if (replacedCount === 0 && lostCount === 0) return 'left alone'
  const slowest = `slowest ${(slowestMs / 1_000).toFixed(1)} s`
  return `${replacedCount} replaced, ${lostCount} of ${requestCount} lost, ${slowest}`
}

function findViolation(shape: string, outcome: Outcome, underNode: Outcome): string | undefined {
  const leakName = leaks[shape]?.leak.name
  if (leakName === undefined && underNode.hasAborted) return undefined
  if (outcome.hasAborted) return 'a kid has aborted'
  if (outcome.lostCount > 0) return `requests were lost: ${[...new Set(outcome.errors)]}`
  if (leakName === undefined)
    return outcome.replacedCount > 0 ? 'a kid was replaced' : outcome.findings[0]
  const isNamed = outcome.findings.some((line) => line.includes(leakName))
  return isNamed ? undefined : `the log does not name ${leakName}`
}

/** Returns a row of the table. */
async function compareModes(run: Omit<Run, 'mode'>): Promise<string[]> {
  const version = execFileSync(run.node, ['--version'], { encoding: 'utf8' }).trim()
  const underNode = await runShape({ ...run, mode: 'node' })
  const row = [run.shape, version, underNode.hasAborted ? 'aborted' : 'survived']
  for (const mode of ['pool', 'single'] as const) {
    const outcome = await runShape({ ...run, mode })
    row.push(describeOutcome(outcome))
    const violation = findViolation(run.shape, outcome, underNode)
    if (violation === undefined) continue
    console.log(`FAIL  ${run.shape}; ${version}; ${mode}: ${violation}\n${outcome.outputTail}`)
    process.exitCode = 1
  }
  console.log(`done  ${row.join('; ')}`)
  return row
}

const queue = Object.keys({ ...healthyShapes, ...leaks })
  .filter((shape) => words.length === 0 || words.some((word) => shape.includes(word)))
  .flatMap((shape) => values.node.map((node) => ({ shape, node, heapMb: Number(values.heap) })))
  .entries()
const rows: string[][] = []
async function runQueue(): Promise<void> {
  for (const [index, run] of queue) rows[index] = await compareModes(run)
}
await Promise.all(Array.from({ length: Number(values.parallel) }, runQueue))

const header = ['Heap', 'Node.js', ...Object.keys(modes)]
console.log()
for (const row of [header, header.map(() => '---'), ...rows]) console.log(`| ${row.join(' | ')} |`)
