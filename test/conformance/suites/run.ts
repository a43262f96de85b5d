/**
 * Runs third-party test suites with and without preforkd, and reports every test whose result
 * differs.
 */

import { existsSync, realpathSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { exceptionReason } from './exceptions.js'
import { type Results, type Suite, suites } from './suites.js'

/** The preload script for each way of serving a suite. */
const preloads = { http: 'preload.js', program: 'program-preload.js' } as const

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
  let unexplained = 0
  for (const suite of suites) {
    if (by !== undefined && suite.by !== by) continue
    const checkout = resolve(folder, suite.name)
    if (existsSync(join(checkout, suite.name === 'node' ? 'test/parallel' : 'node_modules'))) {
      unexplained += await compareSuite(suite, realpathSync(checkout))
    } else {
      console.log(`skipped: the suite of ${suite.name}: not in ${folder} with all it needs`)
    }
  }
  return unexplained
}

async function compareSuite(suite: Suite, checkout: string): Promise<number> {
  const preloadEnv = environmentFor(suite)
  const files = suite.files(checkout)
  const startedAt = performance.now()
  const plain = await suite.run(checkout, files, {})
  if (plain.size === 0) {
    console.log(`suite of ${suite.name}: not one test of it has run in ${checkout}`)
    return 1
  }
  const served = await suite.run(checkout, files, preloadEnv)
  const seconds = ((performance.now() - startedAt) / 1_000).toFixed(0)
  console.log(
    `suite of ${suite.name}, ${suite.by}: plain ${formatPassCount(plain)}, by preforkd ${formatPassCount(served)}, ${seconds} s`,
  )
  const suspects = differingTests(plain, served)
  if (suspects.length === 0) return 0
  // Rerun the differing files, because some tests are flaky on a busy machine.
  const filesToRerun = files.filter((file) => suspects.some((test) => fileOf(test) === file))
  const plainAgain = await suite.run(checkout, filesToRerun, {})
  const servedAgain = await suite.run(checkout, filesToRerun, preloadEnv)
  const reproduced = differingTests(plainAgain, servedAgain).filter((test) =>
    suspects.includes(test),
  )
  let unexplained = 0
  for (const test of suspects) {
    const reason = exceptionReason(suite, test)
    const isReproduced = reproduced.includes(test)
    if (isReproduced && reason === undefined) unexplained++
    const verdict = !isReproduced
      ? 'differed once'
      : reason === undefined
        ? 'differs'
        : 'on purpose'
    const result =
      plain.get(test) === undefined ? 'is not run' : plain.get(test) ? 'passes' : 'fails'
    console.log(
      `  ${verdict}: ${test} (${result} plain${reason === undefined ? '' : `; ${reason}`})`,
    )
  }
  return unexplained
}

function formatPassCount(results: Results): string {
  const passed = [...results.values()].filter((each) => each).length
  return `${passed} of ${results.size} pass`
}

/** The tests whose results differ between the two runs. */
function differingTests(plain: Results, served: Results): string[] {
  const names = new Set([...plain.keys(), ...served.keys()])
  return [...names].filter((name) => plain.get(name) !== served.get(name))
}

function fileOf(test: string): string {
  return test.split(': ', 1)[0] as string
}
