/** `npm run suite -- distant`: the tests of reloads with distant clients, over real TCP. */

import { spawnSync } from 'node:child_process'
import { distantLinkSkipReason, openDistantLink } from '../../support/harness/distant-link.js'

const tests = [
  'test/support/runner/all.mjs',
  'test/integration/process/distant-reload.long.test.ts',
]

const skipReason = distantLinkSkipReason()
if (skipReason) {
  console.log(`skipped: ${skipReason}`)
} else {
  const { near, far, close } = await openDistantLink(50)
  // The tests are the clients, and start their servers at the other end.
  const { status } = spawnSync('nsenter', [...far, process.execPath, ...tests], {
    stdio: 'inherit',
    env: { ...process.env, SERVER_NSENTER_ARGS: near.join(' ') },
  })
  await close()
  process.exitCode = status ?? 1
}
