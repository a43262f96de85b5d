/** When a server without kids counts as failing, and which kid exits count as crashes. */

import { performance } from 'node:perf_hooks'
import { test } from 'tap'
import { Crashes } from '../../../src/features/admin/report/crashes.js'
import { isFailing } from '../../../src/features/admin/report/failing.js'
import type { KidEnd } from '../../../src/parent/kids/kid-process.js'
import { Scene } from '../../core/scene.js'

const oneKid = { startKids: 1, maxKids: 1, leastKids: 1, readyTimeout: Number.POSITIVE_INFINITY }

function fails({ state, now }: Scene, waiting = 0): boolean {
  return isFailing(state, waiting, now)
}

function crash(scene: Scene, kid: number): void {
  scene.reaped(kid)
  scene.pass(100)
  scene.turn()
}

test('isFailing: is true from the first failed start until a kid is up', async (t) => {
  const scene = Scene.ready(oneKid)
  crash(scene, 1)
  t.notOk(fails(scene), 'the replacement of a crashed kid is starting')
  crash(scene, 2)
  t.ok(fails(scene))
  scene.says(3, 'idle 1')
  t.notOk(fails(scene))
})

test('isFailing: a start that never finishes counts, except during an in-place reload', async (t) => {
  const crashed = Scene.ready(oneKid)
  crash(crashed, 1)
  crashed.seconds(11)
  t.ok(fails(crashed))
  const reloaded = Scene.ready({ ...oneKid, reloadStep: 0 })
  reloaded.feed({ type: 'reload', settings: reloaded.state.settings })
  reloaded.turn()
  crash(reloaded, 1)
  reloaded.seconds(11)
  t.strictSame(reloaded.states(), ['pending'])
  t.notOk(fails(reloaded))
})

test('isFailing: an empty on-demand pool fails only while a client is waiting', async (t) => {
  const scene = Scene.ready({ startKids: 0, leastKids: 0, minSpare: 0, maxKids: 1 })
  t.notOk(fails(scene))
  scene.rush()
  t.notOk(fails(scene, 1))
  scene.reaped(1)
  t.ok(fails(scene, 1))
  t.notOk(fails(scene, 0), 'otherwise no client would ever trigger a retry')
})

test('CrashTracker: counts unrequested exits, and quotes only an error that explains one', async (t) => {
  const noted = (end: Partial<KidEnd>, mayExit = true, errorAgeMs = 0) => {
    const crashes = new Crashes()
    const lastError = {
      kind: 'error',
      message: 'boom',
      at: performance.now() - errorAgeMs,
    } as const
    const output = { lastError, recentLines: [], heldLines: [] }
    crashes.note(1, { code: null, signal: null, ...end }, mayExit, output)
    return crashes.report.last?.message
  }
  t.equal(noted({ code: 1 }), 'boom')
  t.equal(noted({ signal: 'SIGABRT' }), 'boom')
  t.equal(noted({ code: 0 }, false), 'boom', 'exit code 0 before the kid was up is a crash')
  t.equal(noted({ code: 1 }, true, 60_000), '')
  t.equal(noted({ signal: 'SIGKILL' }), '')
  t.equal(noted({ signal: 'SIGKILL', asked: true }), undefined)
  t.equal(noted({ code: 0 }), undefined)
  t.equal(noted({ code: 125 }), undefined)
})
