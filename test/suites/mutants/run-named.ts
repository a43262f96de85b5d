/** Runs a sample of mutants against the tests that `--tests` names. Started by main.mjs. */

import { sampleMutations } from './choose.js'
import { beginReport, parseCommandLine } from './command-line.js'
import { findQuickTests, runNamedTests } from './named-tests.js'

const { seed, count, only, tests } = parseCommandLine()
const testFiles = findQuickTests(tests)
if (testFiles.length === 0) throw new Error('--tests selects no file of `npm test`')
const mutations = sampleMutations(seed, count, only)
const report = beginReport(seed, mutations.length)
for await (const [mutation, failure] of runNamedTests(mutations, testFiles)) {
  report.add(mutation, {
    result: failure === undefined ? 'survived' : 'killed',
    detail: failure ?? `passed ${testFiles.length} test files`,
  })
}
report.finish()
