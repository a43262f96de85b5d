/** Runs each mutant against the tests that reach it. Started by main.mjs. */

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { writeResult } from '../faults/results.js'
import { chooseMutations } from './choose.js'
import { buildCopy, forEachInCopies, runTests } from './copies.js'
import { type CoveringTests, findCoveringTests } from './coverage.js'
import { applyEdit } from './mutations.js'

/**
 * The cost of starting a test file. `budgetMs` caps the test time per mutant, because some are
 * reached by every test.
 */
const startupCostMs = 2_000
const budgetMs = 240_000

/** The words in a path, without those that most paths share. */
function pathKeywords(file: string): string[] {
  const commonWords = ['features', 'kid', 'kids', 'parent', 'process', 'system', 'test', 'ts']
  const withoutGroup = file.replace(/features\/(serving|operations|monitoring)\//, '')
  return withoutGroup.split(/\W+/).filter((word) => !commonWords.includes(word))
}

interface Outcome {
  /** `undecided`: the time ran out before all tests that reach the mutant had run. */
  readonly result: 'killed' | 'survived' | 'undecided'
  readonly detail: string
}

/**
 * Runs tests until one detects a mutant. Tries fast tests first, and those with a name like the
 * mutated file's.
 */
async function testMutant(
  copy: string,
  file: string,
  coveringTests: readonly CoveringTests[],
): Promise<Outcome> {
  if (coveringTests.length === 0) return { result: 'survived', detail: 'no test reaches it' }
  const sharedKeywords = (test: string) =>
    pathKeywords(test).filter((word) => pathKeywords(file).includes(word))
  const costOf = (each: CoveringTests) =>
    (startupCostMs + each.durationMs) / (1 + 10 * sharedKeywords(each.file).length)
  const buildFailure = await buildCopy(copy)
  if (buildFailure !== undefined) return { result: 'killed', detail: `the build ${buildFailure}` }
  let spentMs = 0
  const sortedTests = [...coveringTests].sort((one, other) => costOf(one) - costOf(other))
  for (const [index, tests] of sortedTests.entries()) {
    if (spentMs > budgetMs)
      return { result: 'undecided', detail: `ran ${index} of ${sortedTests.length} test files` }
    spentMs += startupCostMs + tests.durationMs
    const failure = await runTests(copy, tests)
    if (failure === undefined) continue
    // A test that also fails without the mutation, for example on a busy machine, does not count.
    const passesUnmutated = (await runTests(process.cwd(), tests)) === undefined
    if (passesUnmutated) return { result: 'killed', detail: `${tests.file}: ${failure}` }
  }
  return { result: 'survived', detail: `passed ${sortedTests.map(({ file }) => file).join(' ')}` }
}

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: String(Date.now() % 2 ** 31) },
    count: { type: 'string', default: '60' },
    only: { type: 'string', default: 'src/' },
  },
})
const chosenMutations = chooseMutations(Number(values.seed), Number(values.count), values.only)
console.log(`${chosenMutations.length} mutants, seed ${values.seed}`)

const abbreviate = (text: string) => text.replace(/\s+/g, ' ').slice(0, 100)
const notKilled: string[] = []
const coveringTestsByFile = await findCoveringTests(chosenMutations)

await forEachInCopies(chosenMutations, async (each, copy) => {
  const { file, line, kind, before, text } = each
  const description = `${file}:${line} ${kind}: ${abbreviate(before)} → ${abbreviate(text)}`
  const coveringTests = coveringTestsByFile.get(file) ?? []
  const source = readFileSync(file, 'utf8')
  writeFileSync(join(copy, file), applyEdit(source, each))
  const { result, detail } = await testMutant(copy, file, coveringTests)
  writeFileSync(join(copy, file), source)
  const summary = `${result.padEnd(9)} ${description}`
  if (result !== 'killed') notKilled.push(summary)
  console.log(`${summary}\n          ${abbreviate(detail)}`)
})
const figures = {
  mutants: chosenMutations.length,
  killed: chosenMutations.length - notKilled.length,
}
console.log(`${figures.killed} of ${figures.mutants} mutants killed, seed ${values.seed}`)
for (const each of notKilled) console.log(each)
writeResult({
  name: 'mutants',
  command: `npm run suite -- mutants --seed ${values.seed}`,
  figures,
})
if (notKilled.length > 0) process.exitCode = 1
