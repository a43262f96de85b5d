/**
 * `npm run suite -- release [--suites DIR] [CHECK...]`: runs the suites that a release must pass,
 * and prints a table. Results are kept for each committed tree, so a second run resumes.
 */

import { execFileSync, spawnSync } from 'node:child_process'
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { formatResults, judgeCheck, listChecks } from './release-checks.mjs'

const options = { suites: { type: 'string' }, show: { type: 'boolean' } }
const { values, positionals } = parseArgs({ allowPositionals: true, options })
const checks = listChecks(values.suites)
const names = checks.map(({ name }) => name)

function exitWithError(message) {
  console.error(message)
  process.exit(2)
}

const git = (...args) => execFileSync('git', args, { encoding: 'utf8' }).trim()

function runCheck({ name, suite, env }, logPath) {
  const startedAt = performance.now()
  const log = openSync(logPath, 'w')
  const { status, signal } = spawnSync(
    process.execPath,
    ['test/support/runner/suite.mjs', ...suite],
    {
      stdio: ['ignore', log, log],
      env: { ...process.env, ...env },
    },
  )
  closeSync(log)
  const seconds = Math.round((performance.now() - startedAt) / 1_000)
  return { ...judgeCheck(name, { status, signal, output: readFileSync(logPath, 'utf8') }), seconds }
}

const unknown = positionals.find((name) => !names.includes(name))
if (unknown !== undefined) exitWithError(`there is no check ${unknown}: choose ${names.join(', ')}`)
if (git('status', '--porcelain') !== '')
  exitWithError('commit your changes first, because results are kept for each commit')

const folder = join('.tap/release', git('rev-parse', '--short', 'HEAD^{tree}'))
const resultsPath = join(folder, 'results.json')
mkdirSync(folder, { recursive: true })
const results = existsSync(resultsPath) ? JSON.parse(readFileSync(resultsPath, 'utf8')) : {}
const isDue = ({ name }) =>
  positionals.length > 0 ? positionals.includes(name) : results[name]?.verdict !== 'passed'

for (const check of values.show ? [] : checks.filter(isDue)) {
  const logPath = join(folder, `${check.name}.log`)
  console.log(`running ${check.name}; its output is in ${logPath}`)
  results[check.name] = runCheck(check, logPath)
  writeFileSync(resultsPath, JSON.stringify(results))
}
console.log(`\n${formatResults(checks, results)}`)
process.exitCode = names.every((name) => results[name]?.verdict === 'passed') ? 0 : 1
