/**
 * `npm run suite -- posix`: exercises the code paths for macOS and the BSDs on Linux, with native
 * code built for plain POSIX (posix-only.h). It has two passes, and `--only NAME` selects one.
 * Named files replace the tests of a pass.
 *
 * - `darwin` runs what `npm test` runs on macOS, with that platform and without /proc.
 * - `native` runs the tests in test/integration/process, and changes nothing else.
 */

import { readdirSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { run, withProjectCopy } from './copy.mjs'

/** Tests of kid confinement and tamper detection, much of which needs Linux. */
const linuxOnlyTests = ['identity.long', 'inheritance.long', 'inventory']

/** Tests that need more than POSIX check this variable (test/support/harness/posix-only.ts). */
const env = { ...process.env, PREFORKD_POSIX_ONLY: '1' }

function runAsDarwin(copy, files) {
  const preload = `--require=${JSON.stringify(join(copy, 'test/support/fixtures/as-macos.cjs'))}`
  const darwinEnv = {
    ...env,
    NODE_OPTIONS: preload,
    TEST_NODE_OPTIONS: preload,
    // esbuild would look for its macOS binary.
    ESBUILD_BINARY_PATH: createRequire(import.meta.url).resolve(
      `@esbuild/linux-${process.arch}/bin/esbuild`,
    ),
  }
  const userFlags = process.geteuid() === 0 ? [] : ['--map-current-user', '--keep-caps']
  const hideProc = ['sh', '-c', 'mount -t tmpfs none /proc && exec "$@"', 'sh']
  const runner = [process.execPath, 'test/support/runner/all.mjs', ...files]
  run('unshare', ['--mount', ...userFlags, ...hideProc, ...runner], { cwd: copy, env: darwinEnv })
}

function runWithPosixNativeCode(copy, files) {
  const processTests = readdirSync(join(copy, 'test/integration/process'))
    .filter((file) => file.endsWith('.test.ts'))
    .filter((file) => !linuxOnlyTests.includes(file.slice(0, -'.test.ts'.length)))
    .map((file) => `test/integration/process/${file}`)
  const selected = files.length > 0 ? files : processTests
  run(process.execPath, ['test/support/runner/all.mjs', ...selected], { cwd: copy, env })
}

const passes = { darwin: runAsDarwin, native: runWithPosixNativeCode }
const options = { only: { type: 'string' } }
const { values, positionals } = parseArgs({ allowPositionals: true, options })
if (values.only !== undefined && !Object.hasOwn(passes, values.only)) {
  console.error('usage: npm run suite -- posix [--only darwin | --only native] [FILE...]')
  process.exit(2)
}

withProjectCopy('posix', (_, copy) => {
  const header = join(copy, 'test/support/runner/posix-only.h')
  const flags = { ...process.env, CFLAGS: `-DPREFORKD_POSIX_ONLY -include ${header}` }
  run('npm', ['run', '--silent', 'build:addons'], { cwd: copy, env: flags })
  run(process.execPath, ['src/scripts/build.mjs'], { cwd: copy })
  for (const [name, runPass] of Object.entries(passes)) {
    if ((values.only ?? name) !== name) continue
    console.log(`# pass ${name}`)
    runPass(copy, positionals)
  }
})
