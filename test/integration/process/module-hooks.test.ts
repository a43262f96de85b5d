/** A kid starts under module hooks that rewrite its main script. */

import { test } from 'tap'
import { CliRun, fixture } from '../../support/harness/run.js'

const files = {
  'register.mjs': `import { register } from 'node:module'
    register('./hooks.mjs', import.meta.url)`,
  'hooks.mjs': `import { readFileSync } from 'node:fs'
    const head = "import { createRequire } from 'node:module'; const require = createRequire('/'), module = {};"
    export const load = (url, context, next) => url.startsWith('file:///proc/')
      ? { format: 'module', shortCircuit: true, source: head + readFileSync(new URL(url)) }
      : next(url, context)`,
}

test("a handler is served under a hook that imitates module, as jiti's does", async (t) => {
  const flags = [
    '--kids',
    '1',
    '--listen',
    '127.0.0.1:0',
    `--import=${t.testdir(files)}/register.mjs`,
  ]
  const run = new CliRun(t, ['--handler', fixture('handlers/says-its-pid.js'), ...flags])
  await run.ready()
  t.match(await run.exchange(), /^\d+\s*$/)
  await run.stop(t)
})
