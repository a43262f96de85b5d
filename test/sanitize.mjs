/**
 * Runs the tests in test/system, or the named files, with native code built with AddressSanitizer
 * and UBSan. Everything is built in a temporary folder. Needs Linux, gcc and patchelf.
 */

import { cpSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { inCopy, run } from './copy.mjs'

const sanitizers = '-fsanitize=address,undefined'

/** Node.js does not free its memory on exit, and installs its own SIGSEGV handler. */
const settings = 'detect_leaks=0:handle_segv=0'
/**
 * The launcher runs without an environment, so AddressSanitizer gets its options from this
 * function.
 */
const ownSettings = `const char *__asan_default_options(void) { return "${settings}"; }\n`

/**
 * Makes a copy of Node.js that links libasan, which an addon cannot load later. This avoids
 * LD_PRELOAD, which some kids would not inherit.
 */
function watchedNode(folder) {
  const node = join(folder, 'node')
  cpSync(process.execPath, node)
  run('patchelf', ['--add-needed', 'libasan.so.8', node])
  return node
}

inCopy('sanitize', (folder, copy) => {
  const source = join(folder, 'settings.c')
  const object = join(folder, 'settings.o')
  writeFileSync(source, ownSettings)
  run('gcc', ['-c', '-fPIC', '-o', object, source])
  const env = {
    ...process.env,
    CFLAGS: `${sanitizers} -fno-sanitize-recover=undefined -fno-omit-frame-pointer -g`,
    LDFLAGS: `${sanitizers} ${object}`,
  }
  run('npm', ['run', '--silent', 'build'], { cwd: copy, env })
  const named = process.argv.slice(2)
  const system = readdirSync(join(copy, 'test/system')).filter((file) => file.endsWith('.test.ts'))
  const files = named.length > 0 ? named : system.map((file) => `test/system/${file}`)
  const watched = { cwd: copy, env: { ...process.env, ASAN_OPTIONS: settings } }
  run(watchedNode(folder), ['test/all.mjs', ...files], watched)
})
