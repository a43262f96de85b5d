/**
 * Defines the third-party suites: where each has its tests, how to run them, and how to collect the
 * results.
 */

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { runNode } from './run-node.js'

/** Whether each test passed, keyed by its file path and name. */
export type Results = Map<string, boolean>

export interface Suite {
  readonly name: string
  /** Whether its servers are served through `http()`, or as programs that call listen(). */
  readonly by: 'http' | 'program'
  /** Lists the test files, relative to the checkout. */
  readonly files: (checkout: string) => string[]
  /** Runs these files, with `env` added to the environment of all processes. */
  readonly run: (
    checkout: string,
    files: readonly string[],
    env: Readonly<Record<string, string>>,
  ) => Promise<Results>
}

const nodeReporter = fileURLToPath(new URL('node-reporter.js', import.meta.url))
const mochaReporter = fileURLToPath(new URL('mocha-reporter.cjs', import.meta.url))
const minuteMs = 60_000
/** The timeout for one test file of Node.js. Most take less than a second. */
const fileTimeoutMs = minuteMs / 2
/** The timeout for the whole suite of a framework. */
const suiteTimeoutMs = 10 * minuteMs
/** How many files run concurrently. Most of them spend their time waiting. */
const maxConcurrentFiles = 4

export const suites: readonly Suite[] = [
  {
    name: 'node',
    by: 'http',
    files: (checkout) => listFiles(checkout, 'test/parallel', /^test-http-.*\.m?js$/),
    run: runNodeCoreTests,
  },
  {
    name: 'node',
    by: 'program',
    files: (checkout) =>
      listFiles(checkout, 'test/parallel', /^test-(net|tls|https?|http2)-.*\.m?js$/),
    run: runNodeCoreTests,
  },
  {
    name: 'express',
    by: 'http',
    files: (checkout) => listFiles(checkout, 'test', /^[^/]+\.js$|^acceptance\/.*\.js$/),
    run: runMocha(['--require', 'test/support/env', '--check-leaks']),
  },
  {
    name: 'koa',
    by: 'http',
    files: (checkout) => listFiles(checkout, 'tests', /\.test\.js$/),
    run: runNodeTest,
  },
  {
    name: 'fastify',
    by: 'http',
    files: (checkout) => listFiles(checkout, 'test', /\.test\.m?js$/),
    run: runNodeTest,
  },
  {
    name: 'ws',
    by: 'http',
    files: (checkout) => listFiles(checkout, 'test', /\.test\.js$/),
    run: runMocha(['--throw-deprecation']),
  },
]

/** Lists the matching files in a folder, relative to the checkout. */
function listFiles(checkout: string, folder: string, pattern: RegExp): string[] {
  return readdirSync(join(checkout, folder), { recursive: true, encoding: 'utf8' })
    .filter((path) => pattern.test(path))
    .map((path) => join(folder, path))
    .sort()
}

/** Runs tests of Node.js core. Each file is one test, which passes if it exits with 0. */
async function runNodeCoreTests(
  checkout: string,
  files: readonly string[],
  env: Readonly<Record<string, string>>,
): Promise<Results> {
  const results: Results = new Map()
  let next = 0
  const runOneByOne = async (_: unknown, job: number) => {
    for (let i = next++; i < files.length; i = next++) {
      const file = files[i] as string
      const flags = /^\/\/ Flags: (.*)$/m.exec(readFileSync(join(checkout, file), 'utf8'))?.[1]
      const code = await runNode([...(flags?.trim().split(/\s+/) ?? []), file], {
        cwd: checkout,
        // These give each job its own temporary directory.
        env: { ...env, TEST_THREAD_ID: `${job}`, TEST_SERIAL_ID: `${job}` },
        timeout: fileTimeoutMs,
      })
      results.set(file, code === 0)
    }
  }
  await Promise.all(Array.from({ length: maxConcurrentFiles }, runOneByOne))
  return results
}

function runMocha(flags: readonly string[]): Suite['run'] {
  return (checkout, files, env) =>
    collectResults(checkout, (output) =>
      runNode(
        [
          'node_modules/.bin/mocha',
          ...flags,
          // Do not wait for leftover servers: supertest closes only those that it knows to be
          // listening.
          '--exit',
          '--reporter',
          mochaReporter,
          '--reporter-option',
          `output=${output}`,
          ...files,
        ],
        { cwd: checkout, env, timeout: suiteTimeoutMs },
      ),
    )
}

function runNodeTest(
  checkout: string,
  files: readonly string[],
  env: Readonly<Record<string, string>>,
): Promise<Results> {
  return collectResults(checkout, (output) =>
    runNode(
      [
        '--test',
        '--test-force-exit',
        `--test-concurrency=${maxConcurrentFiles}`,
        `--test-reporter=${nodeReporter}`,
        `--test-reporter-destination=${output}`,
        ...files,
      ],
      { cwd: checkout, env, timeout: suiteTimeoutMs },
    ),
  )
}

/**
 * Calls `run` with a private temporary file, and parses the results that it writes there, one test
 * per line.
 */
async function collectResults(
  checkout: string,
  run: (output: string) => Promise<unknown>,
): Promise<Results> {
  const directory = mkdtempSync(join(tmpdir(), 'preforkd-suite-'))
  const output = join(directory, 'results')
  try {
    // Create the file, so that a run without any test yields empty results.
    writeFileSync(output, '')
    await run(output)
    const results: Results = new Map()
    for (const line of readFileSync(output, 'utf8').split('\n')) {
      if (line === '') continue
      const { file, name, passed } = JSON.parse(line) as ReporterLine
      addResult(results, relative(checkout, file), name, passed)
    }
    return results
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

/** The line format of both reporters. */
interface ReporterLine {
  readonly file: string
  readonly name: string
  readonly passed: boolean
}

/** Adds a result. Test names need not be unique, so duplicates get a number. */
function addResult(results: Results, path: string, name: string, hasPassed: boolean): void {
  for (let i = 1; ; i++) {
    const key = i === 1 ? `${path}: ${name}` : `${path}: ${name} (${i})`
    if (results.has(key)) continue
    results.set(key, hasPassed)
    return
  }
}
