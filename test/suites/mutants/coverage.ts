/**
 * Finds the tests that reach each mutation, by running all tests once with probes in place of the
 * mutations.
 */

import { chmodSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ChosenMutation } from './choose.js'
import { buildCopy, forEachInCopies, forEveryCopy, runTests, type TestSelection } from './copies.js'
import { applyProbe } from './mutations.js'

/**
 * Excluded tests: they read the source as text, need git history or other hosts, test code that is
 * not mutated, or take minutes.
 */
const excludedTests =
  /^test\/(bench|unit\/(architecture|tools)|integration\/(docs|package|tools|release\/(?!handover))|suites\/(mutants|outside|explore\/state-spaces|conformance\/corpus))/
/** The slowest file, which is started first. */
const slowestFile = 'test/suites/faults/quick.long.test.ts'
/**
 * A file faster than `shortFileMs` is run whole. Of a test slower than `longTestMs`, only the
 * relevant subtests are run.
 */
const shortFileMs = 3_000
const longTestMs = 30_000
/** How much earlier a test may have started than its TAP line suggests. */
const slackMs = 50

export interface CoveringTests extends TestSelection {
  readonly durationMs: number
}

interface TestRun {
  readonly title: string
  readonly endedAt: number
  readonly durationMs: number
  readonly subtests: readonly TestRun[]
}

/** Maps the file of each mutation to the tests that reach it. */
export async function findCoveringTests(
  chosenMutations: readonly ChosenMutation[],
): Promise<Map<string, CoveringTests[]>> {
  const coveringTestsByFile = new Map(
    chosenMutations.map(({ file }) => [file, [] as CoveringTests[]]),
  )
  const writeSources = (textOf: (source: string, each: ChosenMutation, copy: string) => string) =>
    forEveryCopy(async (copy) => {
      for (const mutation of chosenMutations) {
        writeFileSync(
          join(copy, mutation.file),
          textOf(readFileSync(mutation.file, 'utf8'), mutation, copy),
        )
      }
      const failure = await buildCopy(copy)
      if (failure !== undefined) throw new Error(`the build ${failure}`)
    })
  await writeSources((source, each, copy) => applyProbe(source, each, `${copy}.notes`, each.file))
  const files = readdirSync('test', { recursive: true, encoding: 'utf8' })
    .map((file) => `test/${file}`)
    .filter((file) => file.endsWith('.test.ts') && !excludedTests.test(file))
  await forEachInCopies([...new Set([slowestFile, ...files])], async (file, copy) => {
    const { ran, notes } = await runProbed(file, copy)
    for (const [name, times] of notes)
      coveringTestsByFile.get(name)?.push(...selectCoveringTests(file, ran, times))
  })
  await writeSources((source) => source)
  return coveringTestsByFile
}

/** Runs a test file, and returns when each test ran and when each probe fired. */
async function runProbed(file: string, copy: string) {
  const path = `${copy}.notes`
  writeFileSync(path, '')
  // Kids may run as a different user.
  chmodSync(path, 0o666)
  const tests: TestRun[] = []
  let subtests: TestRun[] = []
  const failure = await runTests(copy, { file, titles: [] }, (line) => {
    const [, indent, title, time] =
      /^( {4})?(?:not )?ok \d+ - (.*) # time=([\d.]+)ms/.exec(line) ?? []
    if (title === undefined) return
    const testRun = { title, endedAt: Date.now(), durationMs: Number(time), subtests: [] }
    if (indent !== undefined) subtests.push(testRun)
    else {
      tests.push({ ...testRun, subtests })
      subtests = []
    }
  })
  if (failure !== undefined) console.log(`${file} fails with probes alone: ${failure}`)
  const timesByName = new Map<string, number[]>()
  for (const [, time, name = ''] of readFileSync(path, 'utf8').matchAll(/^(\d+) (.+)$/gm)) {
    const times = timesByName.get(name) ?? []
    timesByName.set(name, times)
    times.push(Number(time))
  }
  return { ran: tests, notes: timesByName }
}

function selectCoveringTests(
  file: string,
  ran: readonly TestRun[],
  times: readonly number[],
): CoveringTests[] {
  const reachesMutation = ({ endedAt, durationMs }: TestRun) =>
    times.some((time) => time <= endedAt && time >= endedAt - durationMs - slackMs)
  const sum = (subset: readonly TestRun[]) =>
    subset.reduce((all, { durationMs }) => all + durationMs, 0)
  const titlesOf = (subset: readonly TestRun[]) => subset.map(({ title }) => title)
  const reachingTests = ran.filter(reachesMutation)
  if (reachingTests.length === 0 || sum(ran) < shortFileMs)
    return [{ file, titles: [], durationMs: sum(ran) }]
  const splitTests = reachingTests.filter(
    ({ durationMs, subtests }) => durationMs > longTestMs && subtests.some(reachesMutation),
  )
  const wholeTests = reachingTests.filter((each) => !splitTests.includes(each))
  const parts = splitTests.map(({ title, subtests }) => {
    const reachingSubtests = subtests.filter(reachesMutation)
    return {
      file,
      titles: [[title], titlesOf(reachingSubtests)],
      durationMs: sum(reachingSubtests),
    }
  })
  return wholeTests.length === 0
    ? parts
    : [{ file, titles: [titlesOf(wholeTests)], durationMs: sum(wholeTests) }, ...parts]
}
