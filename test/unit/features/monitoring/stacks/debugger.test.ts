/** How a kid of `inspectKids` gets its debugger's port, and gives it back. */

import inspector from 'node:inspector'
import { type Test, test } from 'tap'
import { attach } from '../../../../../src/features/monitoring/stacks/in-kids.js'
import type { KidProcess } from '../../../../../src/kid/lifecycle/kid-process.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { replaceProperties } from '../../../../support/harness/replace.js'

/** Starts the feature with a stand-in for the inspector, so that this process opens none. */
function startKid(t: Test, port: number, isOpen: boolean) {
  const state = { isOpen, canOpen: true, attempts: 0, lines: [] as string[] }
  replaceProperties(t, inspector, {
    url: () => (state.isOpen ? 'ws://' : undefined),
    open: () => Object.assign(state, { attempts: state.attempts + 1, isOpen: state.canOpen }),
    close: () => Object.assign(state, { isOpen: false }),
  })
  const write = (line: string) => state.lines.push(JSON.parse(line).msg)
  replaceProperties(t, process, { stderr: { write } })
  const drain = new AbortController()
  const settings = { debugger: { host: '127.0.0.1', port } }
  const feature = attach({
    startupInfo: { settings },
    handleDependencies: drain,
  } as unknown as KidProcess)
  return { state, drain, feature }
}

test('kid debugger: logs its address at once, and is closed on exit except in a quick stop', async (t) => {
  const { state, feature } = startKid(t, 9_229, true)
  feature.close?.(true)
  t.ok(state.isOpen)
  feature.close?.(false)
  feature.close?.(false)
  t.notOk(state.isOpen)
  t.strictSame(state.lines, [
    'debugger listens on 127.0.0.1:9229',
    'Waiting for the debugger to disconnect, if one is attached',
  ])
})

test('kid debugger: a draining kid stops waiting for its debugger port to become free', async (t) => {
  const clock = new FakeClock(t)
  const { state, drain } = startKid(t, 9_229, false)
  t.strictSame(state.lines, ['debugger waits for 127.0.0.1:9229, which is taken'])
  t.equal(clock.timerCount, 1)
  drain.abort()
  t.equal(clock.timerCount, 0)
})
