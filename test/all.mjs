/**
 * The test runner. Runs the tests of `npm test`, the long tests (`--long`), both (`--all`), or the
 * named files, and of those only the top-level tests that match `--grep`. TAP=1 prints raw TAP.
 * SKIP_LOG=FILE records the skipped tests, and `--skipped FILE` runs only those.
 */

import './arguments.mjs'
import { existsSync, readdirSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { report } from '@tapjs/reporter'
import t from 'tap'
import { runnerArguments } from './arguments.mjs'
import { commandFor, compileAll } from './compile.mjs'
import { longTests } from './long.mjs'
import './modules.mjs'
import { reportPlainly } from './plain-reporter.mjs'
import { logSkipped, readSkipLog, titleFilterEnv, watchTests } from './skipped.mjs'

/** The timeout of each test process, in seconds. Generous, because the machine may be busy. */
process.env.TAP_TIMEOUT ??= process.env.STRETCH === '1' ? '3600' : '1200'
const timeout = Number(process.env.TAP_TIMEOUT) * 1000
t.setTimeout(0)

/** Folders whose tests are pure computation. They all share one process. */
const pureTests =
  /^test\/(core|options|protocol|kid\/runtime\/scheduler|tools\/simulate(?!\/queues)|explore(?!\/state-spaces))\//
/** These tests need older releases, so they share a process that builds them once. */
const releaseTests = /^test\/release\/(?!handover)/
/** These tests count the open resources of their process, so each needs its own. */
const isolatedTests =
  /^test\/(system\/|parent\/server\/open-listeners|features\/(listeners\/socket-activation\/adopt|http\/apps|service\/notify))/
/** The other files share processes, because starting one costs more than many of the tests. */
const filesPerProcess = 6

const { grep, skipped: skipLog } = runnerArguments

function selectFiles({ all, long, files }) {
  const missing = files.find((file) => !existsSync(file))
  if (missing !== undefined) exitWithError(`there is no test file ${missing}`)
  if (files.length > 0) return files
  if (all) return allTests()
  return long ? longTests : shortTests()
}

function exitWithError(message) {
  process.stderr.write(`${message}\n`)
  process.exit(2)
}

function allTests() {
  return readdirSync('test', { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.test.ts'))
    .map((file) => `test/${file}`)
    .sort()
}

function shortTests() {
  const all = allTests()
  const missing = longTests.filter((file) => !all.includes(file))
  if (missing.length > 0) throw new Error(`test/long.mjs names what is not there: ${missing}`)
  return all.filter((file) => !longTests.includes(file))
}

/** The slowest files start first, so that the run does not end up waiting for them. */
const slowTests = /^test\/(simulated-users\/user|process\/http|cli\/app-ports)\./
const countSlow = (files) => files.filter((file) => slowTests.test(file)).length

/** Distributes files round-robin, because adjacent files tend to take similarly long. */
function distribute(files) {
  const count = Math.ceil(files.length / filesPerProcess)
  return Array.from({ length: count }, (_, at) => files.filter((_, i) => i % count === at))
}

/** Fails the run for a reason that no test process reports. */
function failRun(message) {
  t.fail(message)
  if (reportProcess !== undefined) console.log(`not ok ${message}`)
}

/** Runs one test process, and returns how many tests ran. With `titles`, runs only those. */
async function run({ files, titles }, program) {
  const [first] = files
  const [command, ...args] = commandFor(program)
  const name =
    files.length > filesPerProcess ? `${first} and ${files.length - 1} more` : files.join(' ')
  const filter = titles
    ? titleFilterEnv(titles)
    : grep && { TAP_GREP: grep, TAP_FILTER_QUIETLY: '1' }
  const { SKIP_LOG, ...env } = { ...process.env, ...filter }
  const done = t.spawn(command, args, { buffered: true, timeout, stdio: 'pipe', env }, name)
  const { reported, skipped } = watchTests(done.subtest.parser)
  await (reportProcess?.(name, done) ?? done)
  if (SKIP_LOG !== undefined) logSkipped(SKIP_LOG, files, skipped)
  for (const title of titles ?? []) {
    if (!reported.has(title)) failRun(`"${title}" was skipped before, and is not in ${name} now`)
  }
  return reported.size
}

/** Groups the files into processes. */
function groupIntoProcesses(files) {
  const [computing, older] = [pureTests, releaseTests].map((kind) =>
    files.filter((file) => kind.test(file)),
  )
  const alone = files.filter((file) => isolatedTests.test(file))
  const others = files.filter(
    (file) => ![pureTests, releaseTests, isolatedTests].some((kind) => kind.test(file)),
  )
  const mixed = distribute(others).sort((one, other) => countSlow(other) - countSlow(one))
  const groups = [computing, older, ...mixed, ...alone.map((file) => [file])]
  return groups.filter((files) => files.length > 0).map((files) => ({ files }))
}

const isRaw = process.env.TAP === '1'
const reportProcess = isRaw || process.stdout.isTTY ? undefined : reportPlainly(t)
if (!isRaw && process.stdout.isTTY) report('terse', t, new Map())

const cpuCount = availableParallelism()
// The tests mostly wait for processes and clients, so run two per CPU. CI has time to spare, and
// runs one.
t.jobs = process.env.CI === undefined ? 2 * cpuCount : cpuCount
const processes =
  skipLog === undefined ? groupIntoProcesses(selectFiles(runnerArguments)) : readSkipLog(skipLog)
const programs = await compileAll(
  Object.fromEntries(processes.map(({ files }) => [files[0], files])),
)
const testCounts = await Promise.all(processes.map((each, at) => run(each, programs[at])))
if (grep && t.passing() && testCounts.every((count) => count === 0))
  failRun(`no test matches ${grep}`)
