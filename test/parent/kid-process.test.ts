/** Tests how KidProcess reports a kid's exit, and a failed spawn. */

import { type Test, test } from 'tap'
import { parseOptions } from '../../src/options/parse.js'
import { type KidExit, KidProcess } from '../../src/parent/kids/kid-process.js'
import { pinRelease } from '../../src/parent/kids/spawn/release.js'
import { waitUntil } from '../harness/processes.js'

/** A kid that reports `idle` and then sleeps. */
const idleKidCommand = ['sh', '-c', 'eval "echo idle 1 >&$PREFORKD_STATUS_FD"; exec sleep 60']

function spawnKid(t: Test, env: Record<string, string> = {}) {
  const options = parseOptions({ kid: idleKidCommand, env })
  const received: string[] = []
  const exits: KidExit[] = []
  const process = new KidProcess(
    {
      options,
      release: pinRelease(options),
      listeners: [],
      numbers: { number: 7, index: 0, generation: 1 },
      files: [],
    },
    {
      status: ({ type }) => void received.push(type),
      broke: (detail) => t.fail(detail),
      hangup: () => {},
      end: (each) => void exits.push(each),
      output: () => {},
    },
  )
  t.teardown(() => process.flushOutput())
  return { process, heard: received, ends: exits }
}

test('KidProcess: an exit counts as requested only if the parent sent the signal', async (t) => {
  for (const isAsked of [true, false]) {
    const { process: kid, heard: received, ends } = spawnKid(t)
    await waitUntil(() => received.includes('idle'), 'the kid to be up')
    if (isAsked) kid.signal('SIGQUIT')
    else process.kill(kid.pid as number, 'SIGQUIT')
    await waitUntil(() => ends.length > 0, 'its end')
    t.match(ends, [{ code: null, signal: 'SIGQUIT', wasRequested: isAsked }])
  }
})

test('KidProcess: a failed spawn is reported asynchronously, as an exit without a pid', async (t) => {
  // execve() rejects such a long variable with E2BIG.
  const { process: kid, ends } = spawnKid(t, { LONG: 'x'.repeat(1_000_000) })
  t.equal(kid.pid, undefined)
  t.equal(ends.length, 0)
  await waitUntil(() => ends.length > 0, 'its end')
  t.match(ends, [{ code: null, signal: null, spawnError: { message: /E2BIG/ } }])
})
