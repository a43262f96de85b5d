/** Runs each mutant against the tests that reach it. Started by main.mjs. */

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { chooseMutations } from './choose.js'
import { beginReport, type Outcome, parseCommandLine } from './command-line.js'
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

const { seed, count, only } = parseCommandLine()
const chosenMutations = chooseMutations(seed, count, only)
const report = beginReport(seed, chosenMutations.length)
const coveringTestsByFile = await findCoveringTests(chosenMutations)

await forEachInCopies(chosenMutations, async (mutation, copy) => {
  const { file } = mutation
  const source = readFileSync(file, 'utf8')
  writeFileSync(join(copy, file), applyEdit(source, mutation))
  report.add(mutation, await testMutant(copy, file, coveringTestsByFile.get(file) ?? []))
  writeFileSync(join(copy, file), source)
})
report.finish()
