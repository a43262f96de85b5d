/** A deploy hook in the one copy of an app runs a command that replaces that copy. */

import { type Test, test } from 'tap'
import { startOneCopy } from './one-copy-site.js'

/** A deadlock would outlast the test. */
const flags = ['--leave-timeout', '10m']

async function assertOnlyStarts(t: Test, args: string, change: string, workerCount = 0) {
  const site = await startOneCopy(t, flags, workerCount)
  const reason = 'kid 1 runs this command, and must exit before its successor starts'
  t.match(await site.runInApp(args), new RegExp(`^0 ${change} started; ${reason}, [^\\n]*\\n$`))
  await site.waitForAnswer('new')
  await site.run.logged(/^reloaded: |^upgrade: the new parent is up/)
  await site.end(2)
}

const tests: Record<string, (t: Test) => Promise<void>> = {
  'restart says that it has started': (t) => assertOnlyStarts(t, 'restart', 'reload'),
  'reload --update-env says that it has started': (t) =>
    assertOnlyStarts(t, 'reload --update-env', 'reload'),
  'ctl upgrade says that it has started': (t) => assertOnlyStarts(t, 'ctl upgrade', 'upgrade'),
  'a reload from a cluster worker says that it has started': (t) =>
    assertOnlyStarts(t, 'reload', 'reload', 1),

  'reload --strict is refused, and changes nothing': async (t) => {
    const site = await startOneCopy(t, flags)
    t.match(await site.runInApp('reload --strict'), /^1 .*strict is not possible: kid 1 runs this/)
    t.equal(await site.ask(), 'old')
    await site.end(1)
  },

  'a reload that fails before it touches the kid reports its failure': async (t) => {
    const site = await startOneCopy(t, flags)
    t.match(await site.runInApp('reload --canary 1s'), /^1 .*canary is not possible/)
    await site.end(1)
  },

  'a reload of a pool still waits for its result': async (t) => {
    const site = await startOneCopy(t, [...flags, '--kids', '2'])
    t.match(await site.runInApp('reload'), /^0 reloaded/)
    await site.stop()
  },
}

test('own commands', async (t) => {
  t.jobs = 4
  await Promise.all(
    Object.entries(tests).map(([title, run]) =>
      t.test(`a command that the app runs: ${title}`, run),
    ),
  )
})
