/**
 * `npm run suite -- mutants [--seed N] [--count N] [--only PATH]... [--tests PATH]...`: mutation
 * testing. Applies one mutation at a time to a copy of the project, and reports the mutants that no
 * test detects. Exits with 1 if there are any.
 *
 * By default, a file gets one mutant, and all tests that reach it run. With `--tests`, a file gets
 * any number, and only the named quick tests run. These must need no build and start no process.
 */

import { chmodSync, cpSync, mkdirSync, symlinkSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { run, withProjectCopy } from '../../support/runner/copy.mjs'

const args = process.argv.slice(2)
const hasNamedTests = args.some((arg) => /^--tests(=|$)/.test(arg))

function createBuiltCopies(folder, copy) {
  run('npm', ['run', '--silent', 'build'])
  run(process.execPath, ['test/support/runner/modules.mjs'])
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
}

withProjectCopy('mutants', (folder, copy) => {
  if (!hasNamedTests) createBuiltCopies(folder, copy)
  // Write the results to the real project.
  mkdirSync('.results', { recursive: true })
  symlinkSync(resolve('.results'), join(copy, '.results'))
  const program = hasNamedTests ? 'test/suites/mutants/run-named.ts' : 'test/suites/mutants/run.ts'
  run('npx', ['tsx', program, ...args], { cwd: copy })
})
