/**
 * `npm run suite -- without`: proves that the base server builds and runs without any feature. It
 * deletes the features, the CLI and the tools in a copy of the project, and runs the base server's
 * tests.
 */

import { spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path/posix'
import { run, withProjectCopy } from './copy.mjs'

const testFolders = ['test/unit/options', 'test/unit/parent']

/** The composition roots, with nothing to compose. */
const emptyRoots = {
  'create-preforker.ts': `
    import { parseOptions } from '../options/parse.js'
    import type { PreforkerOptions } from '../options/registry.js'
    import type { Preforker } from '../parent/server/preforker.js'
    import { Server } from '../parent/server/server.js'
    import { usableCpus } from '../system/processes/cgroups.js'

    export const createPreforker = (options: PreforkerOptions): Preforker =>
      new Server(parseOptions(options, usableCpus()))`,
  'in-kids.ts': 'export const inKids = []',
}

function removeFeatures(src) {
  for (const path of ['features', 'cli', 'tools', 'service.ts']) {
    rmSync(join(src, path), { recursive: true })
  }
  mkdirSync(join(src, 'features'))
  for (const [name, text] of Object.entries(emptyRoots)) {
    writeFileSync(join(src, 'features', name), text)
  }
  mkdirSync(join(src, 'tools'))
  writeFileSync(join(src, 'tools/all.ts'), 'export {}')
  const gyp = join(src, 'native/binding.gyp')
  const herdTarget = / {4}\{\n {6}'target_name': 'herd',.*?\n {4}\},\n/s
  writeFileSync(gyp, readFileSync(gyp, 'utf8').replace(herdTarget, ''))
}

function removeEntryPoints(copy) {
  const path = join(copy, 'package.json')
  const { exports, bin: _, ...rest } = JSON.parse(readFileSync(path, 'utf8'))
  writeFileSync(path, JSON.stringify({ ...rest, exports: { '.': exports['.'] } }, null, 2))
}

/** The tests that compile. The others import a feature, directly or through a helper. */
function findRemainingTests(copy) {
  const tests = testFolders.flatMap((folder) =>
    readdirSync(join(copy, folder), { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.test.ts'))
      .map((file) => join(folder, file)),
  )
  const flags = ['--bundle', '--packages=external', '--platform=node', '--format=esm']
  const esbuild = join(copy, 'node_modules/.bin/esbuild')
  return tests.filter(
    (file) => spawnSync(esbuild, [file, ...flags], { cwd: copy, stdio: 'ignore' }).status === 0,
  )
}

withProjectCopy('without', (_, copy) => {
  removeFeatures(join(copy, 'src'))
  removeEntryPoints(copy)
  run('npm', ['run', 'build'], { cwd: copy })
  const tests = findRemainingTests(copy)
  if (tests.length === 0) throw new Error('no test compiles without the features')
  process.stdout.write(`without features: ${tests.length} test files\n`)
  run('node', ['test/support/runner/all.mjs', ...tests], { cwd: copy })
})
