/** CI runs as root the tests that an ordinary user skips. None may be missed. */

import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { test } from 'tap'
import { logSkipped, onlyTitles, readSkipLog, watchTests } from './skipped.mjs'

const root = fileURLToPath(new URL('..', import.meta.url))

/** Files that ask whether they run as root for another purpose than to skip a test. */
const mayAskForRoot: Readonly<Record<string, string>> = {
  'start.mjs': 'root has no use for XDG_RUNTIME_DIR',
  'faults/needs.ts': 'rows are skipped by these',
  'features/admin/page.test.ts': 'Chromium needs a flag as root',
  'features/logs/log-file.test.ts': 'skips one test as root, and one as another user',
  'compare/proxies.ts': 'a benchmark',
  'system/identity.test.ts': 'any user but root will do',
}

/** A reason to skip, or root that becomes an ordinary user. */
const isHarmless = /needs root|\? \{ uid: /

test('no test does more as root without being skipped for other users', async (t) => {
  const asks =
    /gete?uid(\?\.|!)?\(\) [!=]== 0|(noOtherUser|notAsRoot) [!=]==|\bif \(!?(noOtherUser|notAsRoot)/
  const found = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
    .filter((file) => /\.(ts|mjs)$/.test(file) && !(file in mayAskForRoot))
    .flatMap((file) =>
      readFileSync(join(root, 'test', file), 'utf8')
        .split('\n')
        .filter((line) => asks.test(line) && !isHarmless.test(line))
        .map((line) => `${file}: ${line.trim()}`),
    )
  t.strictSame(found, [], "use { skip: 'needs root' }, or give the reason in mayAskForRoot")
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

test('the tests that a run has skipped are run again, and no others', async (t) => {
  const run = (env: object) => {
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
  logSkipped(log, ['sample'], run({}).skipped)
  const titles = ['a/b (c+) [d] # e', 'outer']
  t.strictSame(readSkipLog(log), [{ files: ['sample'], titles }])
  const again = run({ PRIVILEGED: '1', ...onlyTitles(titles) })
  t.strictSame(again, { ran: ['top', 'nested'], reported: new Set(titles), skipped: new Set() })
})
