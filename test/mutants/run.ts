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

/**
 * Returns the first test that detects a mutant, and its failure. Tries fast tests first, and those
 * with a name like the mutated file's.
 */
async function findKillingTest(
  copy: string,
  file: string,
  coveringTests: readonly CoveringTests[],
) {
  const sharedKeywords = (test: string) =>
    pathKeywords(test).filter((word) => pathKeywords(file).includes(word))
  const costOf = (each: CoveringTests) =>
    (startupCostMs + each.durationMs) / (1 + 10 * sharedKeywords(each.file).length)
  const buildFailure = await buildCopy(copy)
  if (buildFailure !== undefined) return `the build ${buildFailure}`
  let spentMs = 0
  for (const tests of [...coveringTests].sort((one, other) => costOf(one) - costOf(other))) {
    if (spentMs > budgetMs) break
    spentMs += startupCostMs + tests.durationMs
    const failure = await runTests(copy, tests)
    if (failure === undefined) continue
    // A test that also fails without the mutation, for example on a busy machine, does not count.
    const passesUnmutated = (await runTests(process.cwd(), tests)) === undefined
    if (passesUnmutated) return `${tests.file}: ${failure}`
  }
  return undefined
}

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: String(Date.now() % 2 ** 31) },
    count: { type: 'string', default: '60' },
    only: { type: 'string', default: 'src/' },
  },
})
const chosenMutations = chooseMutations(Number(values.seed), Number(values.count), values.only)
console.log(`${chosenMutations.length} breaks by seed ${values.seed}`)

const abbreviate = (text: string) => text.replace(/\s+/g, ' ').slice(0, 100)
const survivors: string[] = []
const coveringTestsByFile = await findCoveringTests(chosenMutations)

await forEachInCopies(chosenMutations, async (each, copy) => {
  const { file, line, kind, before, text } = each
  const description = `${file}:${line} ${kind}: ${abbreviate(before)} → ${abbreviate(text)}`
  const coveringTests = coveringTestsByFile.get(file) ?? []
  const source = readFileSync(file, 'utf8')
  writeFileSync(join(copy, file), applyEdit(source, each))
  const killedBy =
    coveringTests.length === 0 ? undefined : await findKillingTest(copy, file, coveringTests)
  writeFileSync(join(copy, file), source)
  if (killedBy === undefined) survivors.push(description)
  const coverageSummary = `reached by ${coveringTests.length}: ${coveringTests.map(({ file }) => file).join(' ')}`
  console.log(`${killedBy === undefined ? 'SURVIVED' : 'found   '} ${description}`)
  console.log(`         ${abbreviate(killedBy === undefined ? coverageSummary : `by ${killedBy}`)}`)
})
console.log(
  `${chosenMutations.length - survivors.length} of ${chosenMutations.length} breaks found, seed ${values.seed}`,
)
for (const each of survivors) console.log(each)
writeResult({
  name: 'mutants',
  command: `npm run suite -- mutants --seed ${values.seed}`,
  figures: { breaks: chosenMutations.length, found: chosenMutations.length - survivors.length },
})
if (survivors.length > 0) process.exitCode = 1
