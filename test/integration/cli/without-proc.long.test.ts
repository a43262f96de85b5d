/** In a chroot without /proc, Node.js does not know its own path. */

import { spawnSync } from 'node:child_process'
import { basename, dirname } from 'node:path'
import { test } from 'tap'
import type { RunOptions } from '../../support/harness/run.js'
import { Account, appSource } from './account.js'

const hideProc = ['--mount', 'sh', '-c', 'mount -t tmpfs none /proc && exec "$@"', 'sh']
const skip = spawnSync('unshare', [...hideProc, 'true']).status !== 0 && 'needs unshare, as root'

test('without /proc: a server that was started as `node` can be upgraded', { skip }, async (t) => {
  const account = new Account(t, { 'server.cjs': appSource })
  const options: RunOptions = {
    uid: 0,
    node: 'unshare',
    flags: [...hideProc, 'setpriv', '--reuid=65534', '--regid=65534', '--clear-groups'].concat(
      basename(process.execPath),
    ),
    env: { PATH: `${dirname(process.execPath)}:${process.env.PATH}` },
  }
  await account.output(['--daemon', '--kids', '1', 'server.cjs'], options)
  for (const flags of [[], ['--update-env']]) {
    const run = await account.run(['ctl', 'upgrade', ...flags], options)
    t.match(run, { exit: 0, stdout: /^the new parent is up/, stderr: /^$/ }, flags.join(' '))
  }
  await account.output(['stop'], options)
})
