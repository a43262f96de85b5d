/**
 * Runs third-party test suites with and without preforkd, and reports every test whose result
 * differs.
 */

import { existsSync, realpathSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { exceptionReason } from './exceptions.js'
import { type Results, type Suite, suites } from './suites.js'

/** The preload script for each way of serving a suite. */
const preloads = { http: 'preload.js', program: 'app-preload.js' } as const

export function environmentFor({ by }: Pick<Suite, 'by'>): Readonly<Record<string, string>> {
  return { NODE_OPTIONS: `--import=${new URL(preloads[by], import.meta.url).href}` }
}

/**
 * Runs the suites whose checkouts are in `folder`, optionally only those served `by` one way.
 * Returns the number of unexplained differences.
 */
export async function runSuites(folder: string | undefined, by?: string): Promise<number> {
  if (folder === undefined) {
    const names = suites.map(({ name }) => name).join(', ')
    console.log(`skipped: the suites of ${names}: --suites DIR says where they are`)
    return 0
  }
  let unexplainedCount = 0
  for (const suite of suites) {
    if (by !== undefined && suite.by !== by) continue
    const checkout = resolve(folder, suite.name)
    if (existsSync(join(checkout, suite.name === 'node' ? 'test/parallel' : 'node_modules'))) {
      unexplainedCount += await compareSuite(suite, realpathSync(checkout))
    } else {
      console.log(`skipped: the suite of ${suite.name}: not in ${folder} with all it needs`)
    }
  }
  return unexplainedCount
}

async function compareSuite(suite: Suite, checkout: string): Promise<number> {
  const preloadEnv = environmentFor(suite)
  const files = suite.files(checkout)
  const startedAt = performance.now()
  const plainResults = await suite.run(checkout, files, {})
  if (plainResults.size === 0) {
    console.log(`suite of ${suite.name}: not one test of it has run in ${checkout}`)
    return 1
  }
  const servedResults = await suite.run(checkout, files, preloadEnv)
  const seconds = ((performance.now() - startedAt) / 1_000).toFixed(0)
  console.log(
    `suite of ${suite.name}, ${suite.by}: plain ${formatPassCount(plainResults)}, by preforkd ${formatPassCount(servedResults)}, ${seconds} s`,
  )
  const suspects = differingTests(plainResults, servedResults)
  if (suspects.length === 0) return 0
  // Rerun the differing files, because some tests are flaky on a busy machine.
  const filesToRerun = files.filter((file) => suspects.some((test) => fileOf(test) === file))
  const plainAgain = await suite.run(checkout, filesToRerun, {})
  const servedAgain = await suite.run(checkout, filesToRerun, preloadEnv)
  const reproducedTests = differingTests(plainAgain, servedAgain).filter((test) =>
    suspects.includes(test),
  )
  let unexplainedCount = 0
  for (const test of suspects) {
    const reason = exceptionReason(suite, test)
    const verdict = judgeDifference({
      isReproduced: reproducedTests.includes(test),
      isIntentional: reason !== undefined,
      passesWithPreforkd: servedResults.get(test) === true && servedAgain.get(test) === true,
    })
    if (verdict === 'differs') unexplainedCount++
    const result =
      plainResults.get(test) === undefined
        ? 'is not run'
        : plainResults.get(test)
          ? 'passes'
          : 'fails'
    console.log(
      `  ${verdict}: ${test} (${result} plain${reason === undefined ? '' : `; ${reason}`})`,
    )
  }
  return unexplainedCount
}

interface Difference {
  readonly isReproduced: boolean
  readonly isIntentional: boolean
  /** In both runs. */
  readonly passesWithPreforkd: boolean
}

/** Every difference is reported, but only "differs" fails the suite. */
export function judgeDifference({
  isReproduced,
  isIntentional,
  passesWithPreforkd,
}: Difference): 'differed once' | 'on purpose' | 'passes only with preforkd' | 'differs' {
  if (!isReproduced) return 'differed once'
  if (isIntentional) return 'on purpose'
  return passesWithPreforkd ? 'passes only with preforkd' : 'differs'
}

function formatPassCount(results: Results): string {
  const passedCount = [...results.values()].filter((each) => each).length
  return `${passedCount} of ${results.size} pass`
}

/** The tests whose results differ between the two runs. */
function differingTests(plain: Results, servedResults: Results): string[] {
  const names = new Set([...plain.keys(), ...servedResults.keys()])
  return [...names].filter((name) => plain.get(name) !== servedResults.get(name))
}

function fileOf(test: string): string {
  return test.split(': ', 1)[0] as string
}
