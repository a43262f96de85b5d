/**
 * `npm run suite -- mutants [--seed N] [--count N] [--only PATH]`: mutation testing. Applies one
 * mutation at a time to a copy of the project, and reports the mutants that no test detects. Exits
 * with 1 if there are any.
 */

import { chmodSync, cpSync, mkdirSync, symlinkSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { run, withProjectCopy } from '../runner/copy.mjs'

withProjectCopy('mutants', (folder, copy) => {
  for (const built of ['dist', '.tap/src', 'src/native/build']) {
    cpSync(built, join(copy, built), { recursive: true })
  }
  // Kids may run as a different user.
  chmodSync(folder, 0o755)
  // These copies get the mutations; the first stays intact. There are more of them than CPUs,
  // because tests mostly wait.
  for (const name of ['1', '2', '3', '4']) {
    cpSync(copy, join(folder, name), { recursive: true, verbatimSymlinks: true })
  }
  // Write the results to the real project.
  mkdirSync('.results', { recursive: true })
  symlinkSync(resolve('.results'), join(copy, '.results'))
  run('npx', ['tsx', 'test/mutants/run.ts', ...process.argv.slice(2)], { cwd: copy })
})
