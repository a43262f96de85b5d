/**
 * `npm run mutants -- [--seed N] [--count N] [--only PATH]`: breaks the source in so many places, one at a time, and tells
 * which breaks no test notices. It does so in copies of the project. Ends with 1 if there are any.
 */

import { chmodSync, cpSync, mkdirSync, symlinkSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { inCopy, run } from '../copy.mjs'

inCopy('mutants', (folder, copy) => {
  for (const built of ['dist', '.tap/src', 'src/native/build']) {
    cpSync(built, join(copy, built), { recursive: true })
  }
  // Kids may run as somebody else.
  chmodSync(folder, 0o755)
  // These are broken, and one stays whole. They are more than the cores, because tests wait more than they compute.
  for (const name of ['1', '2', '3', '4']) {
    cpSync(copy, join(folder, name), { recursive: true, verbatimSymlinks: true })
  }
  // The figures stay here.
  mkdirSync('.results', { recursive: true })
  symlinkSync(resolve('.results'), join(copy, '.results'))
  run('npx', ['tsx', 'test/mutants/run.ts', ...process.argv.slice(2)], { cwd: copy })
})
