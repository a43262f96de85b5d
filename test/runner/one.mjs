/**
 * A tap preload for running a single test file (see .taprc). It runs the compiled file instead, as
 * `npm test` does, and exits with its code.
 */

import { spawn } from 'node:child_process'
import { relative } from 'node:path'
import { commandFor, compile } from './compile.mjs'

const file = relative('', process.argv[1])
// tap passes this preload to its `before` script too.
if (file.endsWith('.ts')) {
  await import('./modules.mjs')
  const [command, ...args] = commandFor(await compile(file, [file]))
  const test = spawn(command, args, { stdio: 'inherit' })
  for (const signal of ['SIGALRM', 'SIGINT', 'SIGTERM']) process.on(signal, () => test.kill(signal))
  process.exit(await new Promise((resolve) => test.on('exit', (code) => resolve(code ?? 1))))
}
