/**
 * `npm run suite -- previous [FILE...] [--grep=PATTERN]`: runs the previous release's user-level
 * tests, fixtures and examples, unchanged, against this build.
 */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { dirname, join, relative, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { parseArgs } from 'node:util'
import {
  currentCheckout,
  extractRelease,
  install,
  releases,
} from '../../integration/release/releases.js'
import { expectedFailures, replacedFiles } from './expected-failures.js'

const userLevelTests =
  /^test\/(unit\/cli\/.+|suites\/drain\/.+|integration\/(examples|(cli|process|simulated-users)\/.+|docs\/(guide|tcp)))(\.long)?\.test\.ts$/

/** These compare internals with each other, such as the help with the option registry. */
const internalTests = ['test/unit/cli/flags.test.ts']

const { values, positionals } = parseArgs({
  options: { grep: { type: 'string' } },
  allowPositionals: true,
})
const commit = releases.at(-1) as string

/** The path of a module of the release's test runner. */
function runnerPath(file: string): string {
  return resolve('test/support/runner', file)
}

/** The folder gets none of the release's product, so even imports from src test this checkout. */
async function assembleProject(folder: string): Promise<void> {
  // Some tests run kids as another user.
  chmodSync(folder, 0o755)
  extractRelease(commit, folder, ['.', ':!src', ':!package.json'])
  install(currentCheckout, folder)
  cpSync(join(currentCheckout, 'src'), join(folder, 'src'), { recursive: true })
  for (const [path, successor] of Object.entries(replacedFiles)) {
    cpSync(join(currentCheckout, successor), join(folder, successor))
    if (path !== successor)
      writeFileSync(join(folder, path), `export * from './${relative(dirname(path), successor)}'`)
  }
  // The runners share these outputs, and must not write them at the same time.
  process.chdir(folder)
  await import(runnerPath('modules.mjs'))
  await (await import(runnerPath('compile.mjs'))).compile('empty', [])
}

function listUserLevelTests(): string[] {
  return readdirSync('test', { recursive: true, encoding: 'utf8' })
    .map((file) => `test/${file}`)
    .filter((file) => userLevelTests.test(file) && !internalTests.includes(file))
    .filter(hasChanged)
    .sort()
}

/** This checkout's own tests run the other files. */
function hasChanged(file: string): boolean {
  const current = join(currentCheckout, file)
  return !existsSync(current) || !readFileSync(current).equals(readFileSync(file))
}

/** Each file has its own runner, so that one which no longer compiles does not stop the others. */
async function runFile(file: string): Promise<{ hasPassed: boolean; output: string }> {
  const filter = values.grep === undefined ? [] : [`--grep=${values.grep}`]
  const runner = spawn(process.execPath, [runnerPath('all.mjs'), file, ...filter], {
    env: { ...process.env, TAP: '0' },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const [[code], ...outputs] = await Promise.all([
    once(runner, 'exit'),
    text(runner.stdout),
    text(runner.stderr),
  ])
  return { hasPassed: code === 0, output: outputs.join('') }
}

/** Prints the result, and returns whether exactly the listed tests have failed. */
async function checkFile(file: string): Promise<boolean> {
  const { hasPassed, output } = await runFile(file)
  const failures = [...output.matchAll(/^ {2}not ok (.*)/gm)].map(([, title = '']) => title)
  const listed = expectedFailures.filter((each) => each.file === file)
  const seen = listed.filter(({ title }) => failures.some((failure) => title.test(failure)))
  const required = values.grep === undefined ? listed.filter((each) => !each.dependsOnTiming) : []
  const stale = required.filter((each) => !seen.includes(each))
  const unexpected = failures.filter((failure) => !listed.some(({ title }) => title.test(failure)))
  const isBroken = unexpected.length > 0 || (!hasPassed && failures.length === 0)
  const isOk = !isBroken && stale.length === 0
  console.log(`${isOk ? 'ok' : 'not ok'} ${file} ${/\{ total: .*/.exec(output) ?? ''}`)
  for (const { corrected } of seen) console.log(`  corrected: ${corrected}`)
  for (const { title } of stale) console.log(`  listed, but did not fail: ${title}`)
  for (const title of unexpected) console.log(`  unexpected: ${title}`)
  if (isBroken) console.log(output.replace(/^(?=.)/gm, '    '))
  return isOk
}

const folder = mkdtempSync(join(tmpdir(), 'previous-'))
process.on('exit', () => rmSync(folder, { recursive: true, force: true }))
process.on('SIGINT', () => process.exit(130))
await assembleProject(folder)

const files = positionals.length > 0 ? positionals : listUserLevelTests()
const queue = files.values()
const failedFiles: string[] = []
await Promise.all(
  Array.from({ length: 2 * availableParallelism() }, async () => {
    for (const file of queue) if (!(await checkFile(file))) failedFiles.push(file)
  }),
)
console.log(`${files.length - failedFiles.length} of ${files.length} files of ${commit} are ok`)
if (failedFiles.length > 0) {
  console.log(`to repeat the others: npm run suite -- previous ${failedFiles.join(' ')}`)
  process.exitCode = 1
}
