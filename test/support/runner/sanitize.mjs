/**
 * Runs the tests in test/unit/system, or the named files, with native code built with
 * AddressSanitizer and UBSan. Everything is built in a temporary folder. Needs Linux, gcc and
 * patchelf.
 */

import { cpSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { run, withProjectCopy } from './copy.mjs'

const sanitizerFlags = '-fsanitize=address,undefined'

/** Node.js does not free its memory on exit, and installs its own SIGSEGV handler. */
const asanOptions = 'detect_leaks=0:handle_segv=0'
/**
 * The launcher runs without an environment, so AddressSanitizer gets its options from this
 * function.
 */
const asanOptionsSource = `const char *__asan_default_options(void) { return "${asanOptions}"; }\n`

/**
 * Makes a copy of Node.js that links libasan, which an addon cannot load later. This avoids
 * LD_PRELOAD, which some kids would not inherit.
 */
function createAsanNode(folder) {
  const node = join(folder, 'node')
  cpSync(process.execPath, node)
  run('patchelf', ['--add-needed', 'libasan.so.8', node])
  return node
}

withProjectCopy('sanitize', (folder, copy) => {
  const source = join(folder, 'settings.c')
  const object = join(folder, 'settings.o')
  writeFileSync(source, asanOptionsSource)
  run('gcc', ['-c', '-fPIC', '-o', object, source])
  const env = {
    ...process.env,
    CFLAGS: `${sanitizerFlags} -fno-sanitize-recover=undefined -fno-omit-frame-pointer -g`,
    LDFLAGS: `${sanitizerFlags} ${object}`,
  }
  // The build of the JavaScript loads the addon, which plain Node.js can do only without sanitizers.
  run('npm', ['run', '--silent', 'build:addons'], { cwd: copy })
  run(process.execPath, ['src/scripts/build.mjs'], { cwd: copy })
  run('npm', ['run', '--silent', 'build:addons'], { cwd: copy, env })
  const named = process.argv.slice(2)
  const system = readdirSync(join(copy, 'test/unit/system')).filter((file) =>
    file.endsWith('.test.ts'),
  )
  const files = named.length > 0 ? named : system.map((file) => `test/unit/system/${file}`)
  const runOptions = { cwd: copy, env: { ...process.env, ASAN_OPTIONS: asanOptions } }
  run(createAsanNode(folder), ['test/support/runner/all.mjs', ...files], runOptions)
})
