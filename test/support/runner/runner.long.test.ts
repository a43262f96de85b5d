/** The test runner's arguments, plain output and exit codes, on which CI relies. */

import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { test } from 'tap'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const file = 'test/support/fixtures/mixed-results.ts'

const cases = [
  [
    [file, '--grep=passes'],
    {},
    0,
    /^ok test\/support\/fixtures\/mixed-results.ts .*\n# \{ total: /,
  ],
  [[file], { TAP_GREP: 'fails' }, 1, /^not ok .*\n {2}not ok fails > on purpose\n {4}diff: /],
  [[file, '--grep=crashes'], {}, 1, /^last words\n {2}the process ended with SIGKILL$/m],
  [[file, '--grep=nothing'], {}, 1, /^not ok no test matches nothing$/m],
  [['test/missing.test.ts'], {}, 2, /^there is no test file test\/missing.test.ts$/m],
  [
    ['test/unit/protocol/', '--slowest=2'],
    {},
    0,
    /^# the slowest files:\n(# +\d+ s {2}test\/unit\/protocol\/.*\n){2}# \{/m,
  ],
  [['docs'], {}, 2, /^the folder docs has no test file$/m],
] as const

function runRunner(args: readonly string[], variables: object = {}) {
  return spawnSync(process.execPath, ['test/support/runner/all.mjs', ...args], {
    cwd: root,
    encoding: 'utf8',
    env: { PATH: process.env.PATH, ...variables },
    timeout: 300_000,
  })
}

for (const [title, exitCode, pattern] of [
  ['listed', 0, /^# skipped "listed": this kernel lacks it$/m],
  ['unlisted', 1, /^not ok "unlisted" was skipped, .*: nginx not installed$/m],
] as const) {
  test(`test runner: --skipped exits with ${exitCode} if the reason for a skip is ${title}`, async (t) => {
    const log = JSON.stringify({
      files: ['test/support/fixtures/skipped-results.ts'],
      titles: [title],
    })
    const { status, stdout } = runRunner(['--skipped', `${t.testdir({ log })}/log`])
    t.equal(status, exitCode)
    t.match(stdout, pattern)
  })
}

for (const [args, variables, exitCode, pattern] of cases) {
  test(`test runner: ${args.join(' ')} ${JSON.stringify(variables)} exits with ${exitCode}`, async (t) => {
    const { status, stdout, stderr } = runRunner(args, variables)
    t.equal(status, exitCode)
    t.match(stdout + stderr, pattern)
    t.notOk(stdout.includes('\x1b'), 'no escape sequences')
  })
}
