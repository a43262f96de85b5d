/**
 * The test runner. Runs the tests of `npm test`, the long tests (`--long`), both (`--all`), or the
 * named files, and of those only the top-level tests that match `--grep`. A named folder narrows
 * the first three. `--slowest=N` lists the N slowest files, and TAP=1 prints raw TAP.
 * SKIP_LOG=FILE records the skipped tests, and `--skipped FILE` runs only those, and fails if one
 * is skipped again for a reason that is not allowed. `--build`, which `npm test` passes, first
 * rebuilds what the tests need. On other systems than Linux, only named files and those of
 * portable.mjs run.
 */

import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { relative } from 'node:path'
import { parseArgs } from 'node:util'
import { isAllowedSkip } from './allowed-skips.mjs'
import { commandFor, compileAll } from './compile.mjs'
import { formatSlowestFiles, watchFileTimes } from './file-times.mjs'
import { groupIntoProcesses } from './groups.mjs'
import { reportPlainly } from './plain-reporter.mjs'
import { selectPortableTests } from './portable.mjs'
import { findNeededSteps, rebuild } from './rebuild.mjs'
import { logSkipped, readSkipLog, titleFilterEnv, watchTests } from './skipped.mjs'

/** The timeout of each test process, in seconds. Generous, because the machine may be busy. */
process.env.TAP_TIMEOUT ??= process.env.STRETCH === '1' ? '3600' : '1200'
const timeout = Number(process.env.TAP_TIMEOUT) * 1000

/** A process with more files is reported by the name of its group. */
const maxNamedFiles = 6

const usage =
  'usage: npm test -- [--all | --long] [FILE | FOLDER]... [--grep=PATTERN] [--slowest=N]'

const { values, positionals } = parseArguments()
const { all, build, long, grep = process.env.TAP_GREP, skipped: skipLog, slowest } = values
// tap would apply it to this process's own subtests, the test processes, and so skip them all.
delete process.env.TAP_GREP

function parseArguments() {
  const options = {
    all: { type: 'boolean' },
    build: { type: 'boolean' },
    long: { type: 'boolean' },
    grep: { type: 'string', short: 'g' },
    skipped: { type: 'string' },
    slowest: { type: 'string' },
  }
  try {
    return parseArgs({ allowPositionals: true, options })
  } catch (error) {
    exitWithError(`${error.message.split('. ', 1)[0]}\n${usage}`)
  }
}

function selectFiles(files) {
  const missing = files.find((file) => !existsSync(file))
  if (missing !== undefined) exitWithError(`there is no test file ${missing}`)
  if (files.length > 0) return [...new Set(files.flatMap((path) => expandPath(relative('', path))))]
  const linuxFiles = selectLinuxFiles()
  if (process.platform === 'linux') return linuxFiles
  const portableFiles = selectPortableTests(linuxFiles)
  console.log(
    `# on ${process.platform}, only ${portableFiles.length} of ${allTests().length} test files run, and leaks are not checked: the rest needs Linux`,
  )
  return portableFiles
}

function expandPath(path) {
  if (!statSync(path || '.').isDirectory()) return [path]
  const isInFolder = (file) => path === '' || file.startsWith(`${path}/`)
  const files = selectLinuxFiles().filter(isInFolder)
  if (files.length > 0) return files
  const hint = allTests().some(isInFolder) ? ' of this kind: add --all' : ''
  exitWithError(`the folder ${path} has no test file${hint}`)
}

function selectLinuxFiles() {
  if (all) return allTests()
  return allTests().filter((file) => file.endsWith('.long.test.ts') === Boolean(long))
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

/** Fails the run for a reason that no test process reports. */
function failRun(message) {
  t.fail(message)
  if (reportProcess !== undefined) console.log(`not ok ${message}`)
}

/** Runs one test process, and returns how many tests ran. With `titles`, runs only those. */
async function run({ name: group = 'skipped', files, titles }, program) {
  const [command, ...args] = commandFor(program)
  const name = files.length > maxNamedFiles ? `${group}: ${files.length} files` : files.join(' ')
  const filter = titles
    ? titleFilterEnv(titles)
    : grep && { TAP_GREP: grep, TAP_FILTER_QUIETLY: '1' }
  const { SKIP_LOG, ...env } = { ...process.env, ...filter }
  const done = t.spawn(command, args, { buffered: true, timeout, stdio: 'pipe', env }, name)
  const { reported, skipped } = watchTests(done.subtest.parser)
  const readFileTimes = watchFileTimes(done.subtest.parser)
  await (reportProcess?.(name, done) ?? done)
  fileTimes.push(...readFileTimes(Date.now()))
  if (SKIP_LOG !== undefined) logSkipped(SKIP_LOG, files, skipped)
  for (const title of titles ?? []) {
    if (!reported.has(title)) failRun(`"${title}" was skipped before, and is not in ${name} now`)
    for (const reason of skipped.get(title) ?? []) {
      if (isAllowedSkip(reason)) console.log(`# skipped "${title}": ${reason}`)
      else failRun(`"${title}" was skipped, and allowed-skips.mjs does not list why: ${reason}`)
    }
  }
  return reported.size
}

const fileTimes = []
const processes =
  skipLog === undefined ? groupIntoProcesses(selectFiles(positionals)) : readSkipLog(skipLog)
const programs = await compileAll(
  Object.fromEntries(processes.map(({ files }) => [files[0], files])),
)
const steps = findNeededSteps(
  processes.flatMap(({ files }) => files),
  programs.map((program) => readFileSync(program, 'utf8')),
)
if (build) rebuild(steps)
if (steps.length > 0) await import('./modules.mjs')

// Importing tap starts a timeout for this process. So it comes after the build, which may take
// minutes, and only the test processes keep their timeouts.
const { default: t } = await import('tap')
t.setTimeout(0)

const isRaw = process.env.TAP === '1'
const reportProcess = isRaw || process.stdout.isTTY ? undefined : reportPlainly(t)
if (!isRaw && process.stdout.isTTY) (await import('@tapjs/reporter')).report('terse', t, new Map())

// The short tests mostly wait for processes and clients. Many long ones keep a CPU busy, and CI has
// time to spare for them.
const longJobsPerCpu = process.env.CI === undefined ? 2 : 1
const jobsPerCpu = long || all ? longJobsPerCpu : 3
t.jobs = jobsPerCpu * availableParallelism()
const testCounts = await Promise.all(processes.map((each, at) => run(each, programs[at])))
if (slowest) console.log(formatSlowestFiles(fileTimes, Number(slowest)))
if (grep && t.passing() && testCounts.every((count) => count === 0))
  failRun(`no test matches ${grep}`)
