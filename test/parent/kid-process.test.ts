/** Tests how KidProcess reports a kid's exit, and a failed spawn. */

import { type Test, test } from 'tap'
import { parseOptions } from '../../src/options/parse.js'
import { type KidEnd, KidProcess } from '../../src/parent/kids/kid-process.js'
import { pinRelease } from '../../src/parent/kids/spawn/release.js'
import { until } from '../harness/processes.js'

/** A kid that reports `idle` and then sleeps. */
const quiet = ['sh', '-c', 'eval "echo idle 1 >&$PREFORKD_STATUS_FD"; exec sleep 60']

function spawned(t: Test, env: Record<string, string> = {}) {
  const options = parseOptions({ kid: quiet, env })
  const heard: string[] = []
  const ends: KidEnd[] = []
  const process = new KidProcess(
    {
      options,
      release: pinRelease(options),
      listeners: [],
      numbers: { number: 7, index: 0, generation: 1 },
      files: [],
    },
    {
      status: ({ type }) => void heard.push(type),
      broke: (detail) => t.fail(detail),
      hangup: () => {},
      end: (each) => void ends.push(each),
      output: () => {},
    },
  )
  t.teardown(() => process.lastWords())
  return { process, heard, ends }
}

test('KidProcess: an exit counts as requested only if the parent sent the signal', async (t) => {
  for (const asked of [true, false]) {
    const { process: kid, heard, ends } = spawned(t)
    await until(() => heard.includes('idle'), 'the kid to be up')
    if (asked) kid.signal('SIGQUIT')
    else process.kill(kid.pid as number, 'SIGQUIT')
    await until(() => ends.length > 0, 'its end')
    t.match(ends, [{ code: null, signal: 'SIGQUIT', asked }])
  }
})

test('KidProcess: a failed spawn is reported asynchronously, as an exit without a pid', async (t) => {
  // execve() rejects such a long variable with E2BIG.
  const { process: kid, ends } = spawned(t, { LONG: 'x'.repeat(1_000_000) })
  t.equal(kid.pid, undefined)
  t.equal(ends.length, 0)
  await until(() => ends.length > 0, 'its end')
  t.match(ends, [{ code: null, signal: null, spawnError: { message: /E2BIG/ } }])
})
