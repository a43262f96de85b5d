/** Which build steps the test runner runs before the tests. */

import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { findNeededSteps, runIfStale } from './rebuild.mjs'

test('rebuild: runs only the build steps whose output a test file uses', async (t) => {
  const file = 'test/a.test.ts'
  const build = ['addons', 'bundles']
  for (const [path, code, steps] of [
    [file, 'import { join } from "node:path"', []],
    [file, 'import { createPreforker } from "preforkd"', build],
    [file, 'await import("preforkd/http")', build],
    [file, 'new URL("../../dist/cli/main.js")', build],
    [file, 'import { spawn } from "node:child_process"', build],
    [file, 'require("./preforkd.node")', build],
    ['test/integration/package/types.long.test.ts', '', [...build, 'types']],
  ] as const) {
    t.strictSame(findNeededSteps([path], [code]), steps, `${path}: ${code}`)
  }
})

test('rebuild: a step runs again only if an input or an output has changed', async (t) => {
  const root = t.testdir({ src: { 'a.ts': 'a' }, dist: {}, runs: '' })
  const at = (path: string) => join(root, path)
  const isRun = (script = 'cat src/*.ts >dist/a.js') => {
    const before = readFileSync(at('runs'), 'utf8')
    const command = ['sh', '-c', `echo >>runs; ${script}`]
    runIfStale(root, 'step', { command, files: [/^src\/.*\.ts$/, /^dist\//] })
    return readFileSync(at('runs'), 'utf8') !== before
  }
  for (const [what, change, isStale] of [
    ['the first time', () => {}, true],
    ['an unrelated file', () => writeFileSync(at('src/notes.md'), ''), false],
    ['an edited source', () => writeFileSync(at('src/a.ts'), 'edited'), true],
    ['a moved source', () => renameSync(at('src/a.ts'), at('src/b.ts')), true],
    ['an overwritten output', () => writeFileSync(at('dist/a.js'), 'x'), true],
    ['a deleted output', () => rmSync(at('dist/a.js')), true],
  ] as const) {
    change()
    t.strictSame([isRun(), isRun()], [isStale, false], what)
  }
  writeFileSync(at('src/b.ts'), '')
  t.strictSame([isRun('exit 1'), isRun('echo saved >src/b.ts')], [true, true], 'after a failure')
  t.ok(isRun(), 'after a source was saved during the build')
})
