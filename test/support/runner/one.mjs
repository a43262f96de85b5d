/**
 * A tap preload for running a single test file (see .taprc). Like `npm test`, it builds what the
 * file needs and runs the compiled file instead. It exits with that process's code.
 */

import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { relative } from 'node:path'
import { withBuildLock } from './build-lock.mjs'
import { commandFor, compile } from './compile.mjs'
import { findNeededSteps, rebuild } from './rebuild.mjs'

const file = relative('', process.argv[1])
const program = await withBuildLock(async () => {
  const compiled = await compile(file, [file])
  const steps = findNeededSteps([file], [readFileSync(compiled, 'utf8')])
  rebuild(steps)
  if (steps.length > 0) await import('./modules.mjs')
  return compiled
})
const [command, ...args] = commandFor(program)
const test = spawn(command, args, { stdio: 'inherit' })
for (const signal of ['SIGALRM', 'SIGINT', 'SIGTERM']) process.on(signal, () => test.kill(signal))
process.exit(await new Promise((resolve) => test.on('exit', (code) => resolve(code ?? 1))))
