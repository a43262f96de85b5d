/** A running server whose program forks is upgraded from the release that imitated node:cluster. */

import { renameSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { isAlive, waitUntil } from '../../support/harness/processes.js'
import { freePorts } from '../../support/harness/run.js'
import { ForkingServer } from '../process/units.js'
import {
  buildRelease,
  cliPathOf,
  currentCheckout,
  install,
  nameRelease,
  skipWithoutHistory,
} from './releases.js'

test(`upgrade: a node:cluster app upgrades from ${nameRelease('22686495')}, and then again, without a failed request`, {
  skip: skipWithoutHistory,
}, async (t) => {
  const path = join.bind(undefined, shortTempDirectory(t))
  install(buildRelease('22686495'), path('old'))
  install(currentCheckout, path('today'))
  symlinkSync('old', path('current'))
  const port = await freePorts()
  const program = cliPathOf(path('current'))
  const server = await ForkingServer.ready(t, { port }, ['--kids', '2'], { program })
  const { run } = server
  await server.startTraffic()
  symlinkSync('today', path('next'))
  renameSync(path('next'), path('current'))
  let parent = run.pid
  for (const count of [2, 3]) {
    const oldParent = parent
    process.kill(oldParent, 'SIGUSR2')
    const { msg } = await run.logged(/^(ready: |upgrade failed)/, count)
    t.match(msg, /^ready: 2 kids/)
    parent = Number(/pid (\d+)/.exec(msg)?.[1])
    await waitUntil(() => !isAlive(oldParent), 'the old parent to end')
    t.match(await server.meet(2), [{ id: 1 }, { id: 2 }], 'the workers are those of Node.js')
  }
  await server.stopTraffic()
  process.kill(parent, 'SIGTERM')
  await run.end(t)
})
