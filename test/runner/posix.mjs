/**
 * `npm run suite -- posix`: runs the tests in test/process, or the named files, with native code
 * built for plain POSIX (posix-only.h). This exercises the code paths for macOS and the BSDs on
 * Linux.
 */

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { run, withProjectCopy } from './copy.mjs'

/** Tests of kid confinement and tamper detection, much of which needs Linux. */
const linuxOnlyTests = ['identity', 'inheritance', 'inventory']

withProjectCopy('posix', (_, copy) => {
  const header = join(copy, 'test/runner/posix-only.h')
  const flags = { ...process.env, CFLAGS: `-DPREFORKD_POSIX_ONLY -include ${header}` }
  run('npm', ['run', '--silent', 'build'], { cwd: copy, env: flags })
  const named = process.argv.slice(2)
  const names = readdirSync(join(copy, 'test/process'))
    .filter((file) => file.endsWith('.test.ts'))
    .map((file) => file.slice(0, -'.test.ts'.length))
  const all = names.filter((name) => !linuxOnlyTests.includes(name))
  const files = named.length > 0 ? named : all.map((name) => `test/process/${name}.test.ts`)
  // Tests that need more than POSIX check this variable (test/harness/posix-only.ts).
  const env = { ...process.env, PREFORKD_POSIX_ONLY: '1' }
  run(process.execPath, ['test/runner/all.mjs', ...files], { cwd: copy, env })
})
