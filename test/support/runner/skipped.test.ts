/**
 * CI reruns as root the tests that an ordinary user skips. These tests make sure that none is
 * missed.
 */

import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { test } from 'tap'
import { logSkipped, readSkipLog, titleFilterEnv, watchTests } from './skipped.mjs'

const root = fileURLToPath(new URL('../../..', import.meta.url))

/** Files that check for root for a purpose other than skipping a test. */
const allowedRootChecks: Readonly<Record<string, string>> = {
  'support/runner/start.mjs': 'root has no use for XDG_RUNTIME_DIR',
  'support/runner/posix.mjs': 'an ordinary user needs a user namespace to hide /proc',
  'support/runner/pid-namespace.mjs': 'only root needs to be confined',
  'suites/faults/requirements.ts': 'it decides which fault rows are skipped',
  'integration/admin/browser.ts': 'Chromium needs a flag as root',
  'unit/features/monitoring/logs/log-file.test.ts':
    'skips one test as root, and one as another user',
  'suites/sessions/socket-io.ts': 'Chromium needs a flag as root',
  'suites/programs/libraries/databases.ts': 'database servers refuse to run as root',
  'integration/cli/user-session.ts':
    'root switches to an ordinary user, and then runs the same tests',
  'unit/system/identity.test.ts': 'it works for any user except root',
}

/** Matches a skip reason, or a switch from root to an ordinary user. */
const harmlessPattern = /needs root|\? \{ uid: /

test('skipped tests: no test checks for root by itself, instead of declaring a skip', async (t) => {
  const rootCheckPattern =
    /gete?uid(\?\.|!)?\(\) [!=]== 0|(noOtherUser|notAsRoot) [!=]==|\bif \(!?(noOtherUser|notAsRoot)/
  const testFiles = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
    .filter((file) => /\.(ts|mjs)$/.test(file) && !(file in allowedRootChecks))
    .flatMap((file) =>
      readFileSync(join(root, 'test', file), 'utf8')
        .split('\n')
        .filter((line) => rootCheckPattern.test(line) && !harmlessPattern.test(line))
        .map((line) => `${file}: ${line.trim()}`),
    )
  t.strictSame(testFiles, [], "use { skip: 'needs root' }, or give the reason in allowedRootChecks")
})

const sample = `import { test } from 'tap'
const skip = process.env.PRIVILEGED === undefined && 'any reason'
const ran = (name) => async (t) => void t.pass('ran ' + name)
test('always', ran('always'))
test('a/b (c+) [d] # e', { skip }, ran('top'))
test('outer', async (t) => {
  await t.test('middle', { buffered: true }, async (t) => {
    await t.test('inner', { skip }, ran('nested'))
  })
})
`

test('skipped tests: a rerun runs exactly the tests that were skipped', async (t) => {
  const runSample = (env: object) => {
    const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', sample], {
      cwd: root,
      encoding: 'utf8',
      env: { ...env },
    })
    const parser = new (t.parser.constructor as new () => typeof t.parser)()
    const titles = watchTests(parser)
    parser.end(stdout)
    return { ...titles, ran: stdout.match(/(?<= - ran )\w+/g) }
  }
  const log = join(t.testdir(), 'log')
  logSkipped(log, ['sample'], runSample({}).skipped)
  const titles = ['a/b (c+) [d] # e', 'outer']
  t.strictSame(readSkipLog(log), [{ files: ['sample'], titles }])
  const rerun = runSample({ PRIVILEGED: '1', ...titleFilterEnv(titles) })
  t.strictSame(rerun, { ran: ['top', 'nested'], reported: new Set(titles), skipped: new Map() })
})
