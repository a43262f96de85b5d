/** Units: when a program that forks is up, and what replaces it. */

import { test } from 'tap'
import type { Effect } from '../../../src/core/events.js'
import { findPrimaryKid } from '../../../src/core/kids/primary.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import type { UnitStartRules } from '../../../src/core/units/unit-record.js'
import { ofType, Scenario } from './scenario.js'

const never = Number.POSITIVE_INFINITY
const kidsOf = (effects: Effect[], type: 'up' | 'leave' | 'spawn' | 'kill' | 'order') =>
  ofType(effects, type).map(({ kid }) => kid)

/** A server with two listeners, and a pool of three for a program that does not fork. */
class UnitScene extends Scenario {
  rules: UnitStartRules = {
    hasClients: true,
    awaitsReadyMessage: false,
    isTrialRun: false,
    oldParentWorkerCount: 0,
  }

  constructor(changes: Partial<CoreSettings> = {}) {
    const pool = { startKids: 3, maxKids: 3, minKids: 3, isBacklogLengthKnown: [true, true] }
    super({
      ...pool,
      startsFirstKidAlone: true,
      drainsOnReadyTimeout: true,
      readyTimeout: never,
      ...changes,
    })
    this.turn()
  }

  /** Kid 1 is up, with the workers 2 and 3 at listener 0. */
  static running(changes?: Partial<CoreSettings>): UnitScene {
    const scene = new UnitScene(changes)
    for (const worker of scene.fork(1, 2)) scene.listen(worker)
    scene.advance(200)
    return scene
  }

  /** Returns the numbers of the workers. */
  fork(kid: number, count: number): number[] {
    const { rules } = this
    const isFirst = this.kid(kid).unit === undefined
    const workers = Array.from({ length: count }, (_, index) =>
      kidsOf(this.dispatch({ type: 'fork', kid, index, listeners: [], rules }), 'spawn'),
    )
    if (isFirst && this.kid(kid).slots === 0) this.load(kid)
    return workers.flat()
  }

  load(kid: number): Effect[] {
    return this.receiveLine(kid, 'idle 10 pings')
  }

  listen(kid: number, listener = 0): Effect[] {
    this.dispatch({ type: 'listeningChanged', kid, listener, on: true })
    return [...(this.kid(kid).readySlots > 0 ? [] : this.load(kid)), ...this.turn()]
  }

  exit(kid: number, isCrash = true): Effect[] {
    return [
      ...this.dispatch({ type: 'workerExit', kid, isCrash, isReplaced: false }),
      ...this.reap(kid),
    ]
  }

  /** Returns the number of the first new kid. */
  reload(): number {
    this.dispatch({ type: 'reload', settings: this.state.settings })
    return kidsOf(this.turn(), 'spawn')[0] as number
  }
}

test('cluster unit: its primary and workers come up together, and the pool starts no other kid', async (t) => {
  const scene = new UnitScene()
  scene.fork(1, 2)
  scene.listen(2)
  t.same(
    kidsOf([...scene.arriveAndTurn(), ...scene.advance(5_000)], 'order'),
    [],
    'worker 3 still loads',
  )
  scene.listen(3)
  t.same(kidsOf(scene.advance(100), 'up'), [2, 3, 1])
  t.equal(scene.kidsInState('ordered').length, 1)
  t.equal(scene.kidState(1), 'idle', 'the primary listens nowhere, and gets no order')
  t.equal(scene.counters.spawns, 3)
  t.equal(findPrimaryKid(scene.state), undefined, 'the parent relays no messages to it')
})

test('cluster unit: never comes up without listening, unless the server expects no clients', async (t) => {
  for (const hasClients of [true, false]) {
    const scene = new UnitScene()
    scene.rules = { ...scene.rules, hasClients }
    scene.load(scene.fork(1, 1)[0] as number)
    t.same(kidsOf(scene.advance(600_000), 'up'), hasClients ? [] : [2, 1])
  }
})

for (const [title, listeners, waitMs] of [
  ['with as many workers on the same port', [0, 0], 100],
  ['with a further worker that never listens', [0, 0, undefined], 1_000],
  ['with fewer workers', [0], 10_000],
  ['with another port', [1, 1], 10_000],
] as const) {
  test(`cluster unit: in a reload, one ${title} takes over after ${waitMs} ms`, async (t) => {
    const scene = UnitScene.running()
    const workers = scene.fork(scene.reload(), listeners.length)
    for (const [i, worker] of workers.entries()) {
      if (listeners[i] === undefined) scene.load(worker)
      else scene.listen(worker, listeners[i])
    }
    t.same(kidsOf(scene.advance(waitMs - 1), 'leave'), [])
    const effects = scene.advance(1)
    t.same(kidsOf(effects, 'leave'), [2, 3, 1])
    t.equal(ofType(effects, 'reloaded').length, 1)
  })
}

test('cluster unit: is not up without a required port while the old one serves', async (t) => {
  for (const end of ['opens it', 'opens it on another host', 'outlives the old unit']) {
    const scene = UnitScene.running()
    scene.rules = { ...scene.rules, requiredPorts: [{ port: 80, listeners: [0] }] }
    const primary = scene.reload()
    const [worker = 0] = scene.fork(primary, 1)
    scene.listen(worker, 1)
    t.strictSame(kidsOf(scene.advance(600_000), 'up'), [], end)
    const effects: Effect[] = []
    if (end === 'opens it') effects.push(...scene.listen(worker))
    else if (end === 'outlives the old unit') effects.push(...scene.reap(1))
    else {
      scene.dispatch({ type: 'opened', listener: 2, depthKnown: true, port: 80 })
      effects.push(...scene.listen(worker, 2))
    }
    effects.push(...scene.turn(), ...scene.advance(11_000))
    t.strictSame(kidsOf(effects, 'up'), [worker, primary], end)
  }
})

test('cluster unit: one with fewer workers than the old release is up within readyTimeout', async (t) => {
  const scene = UnitScene.running({ readyTimeout: 4_000 })
  scene.listen(scene.fork(scene.reload(), 1)[0] as number)
  t.equal(ofType(scene.advance(3_000), 'reloaded').length, 1)
})

test('cluster unit: a worker crash during startup fails the reload, and the old unit keeps serving', async (t) => {
  const scene = UnitScene.running()
  const [, second] = scene.fork(scene.reload(), 2)
  t.same(kidsOf(scene.exit(second as number), 'leave').slice(0, 2), [4, 5])
  scene.listen(5)
  t.same(kidsOf(scene.advance(1_000), 'up'), [])
  scene.exit(5, false)
  t.match(ofType(scene.reap(4), 'reloadFailed'), [{ kid: 4 }])
  t.same(kidsOf(scene.advance(60_000), 'spawn'), [], 'generation 1 is known to fork')
  t.same(scene.states(), ['idle', 'idle', 'idle'])
})

test('cluster unit: a worker that exits on purpose during startup does not fail the reload', async (t) => {
  const scene = UnitScene.running()
  const [once, ...others] = scene.fork(scene.reload(), 3)
  scene.exit(once as number, false)
  for (const worker of others) scene.listen(worker)
  t.equal(ofType(scene.advance(100), 'reloaded').length, 1)
})

test('cluster unit: the first start tolerates three worker crashes, and a trial start none', async (t) => {
  for (const isTrialRun of [false, true]) {
    const scene = new UnitScene()
    scene.rules = { ...scene.rules, isTrialRun }
    let crashes = 0
    while (!scene.kid(1).wasAskedToExit && crashes < 10) {
      scene.exit(scene.fork(1, 1)[0] as number)
      crashes++
    }
    t.equal(crashes, isTrialRun ? 1 : 4)
  }
})

test('cluster unit: is replaced 5 s after a worker crashes, unless the primary forks again', async (t) => {
  for (const reforks of [true, false]) {
    const scene = UnitScene.running()
    scene.exit(2)
    t.same(kidsOf(scene.advance(4_999), 'spawn'), [])
    if (reforks) scene.fork(1, 1)
    t.same(kidsOf(scene.advance(1), 'spawn'), reforks ? [] : [4])
    t.equal(scene.kidState(3), 'idle', 'the old unit serves meanwhile')
  }
})

test('cluster unit: if one worker exceeds maxRss, all of it drains once its successor is up', async (t) => {
  const scene = UnitScene.running()
  scene.dispatch({ type: 'recycle', kid: 3, reason: 'maxRss' })
  t.same(kidsOf(scene.advance(20_000), 'spawn'), [4])
  t.same(scene.kidsInState('leaving'), [])
  for (const worker of scene.fork(4, 2)) scene.listen(worker)
  t.match(ofType(scene.advance(100), 'leaving'), [{ kid: 1, reason: 'maxRss (its worker kid 3)' }])
  t.same(scene.kidsInState('leaving'), [1, 2, 3])
})

test('cluster unit: maxAge starts one successor for the whole unit', async (t) => {
  const scene = UnitScene.running({ maxAge: 60_000 })
  t.same(kidsOf(scene.advance(59_000), 'spawn'), [])
  t.same(kidsOf(scene.advance(30_000), 'spawn'), [4])
  t.same(scene.kidsInState('leaving'), [])
})

test('cluster unit: drains only when all kids of the non-forking pool that replaces it are up', async (t) => {
  const scene = UnitScene.running()
  scene.reload()
  for (const kid of [4, 5]) t.same(kidsOf([...scene.load(kid), ...scene.turn()], 'leave'), [])
  t.same(kidsOf(scene.load(6), 'leave'), [2, 3, 1])
})

test('cluster unit: with reloadStep 0, the new primary starts when the last old worker has exited', async (t) => {
  const scene = UnitScene.running({ reloadStep: 0 })
  t.equal(scene.reload(), undefined)
  t.same(scene.kidsInState('leaving'), [1, 2, 3])
  scene.reap(1)
  scene.reap(2)
  t.same(kidsOf(scene.advance(2_000), 'spawn'), [])
  scene.reap(3)
  t.same(kidsOf(scene.turn(), 'spawn'), [4])
})

test('cluster unit: a worker that is forked during the drain is drained at once', async (t) => {
  const scene = UnitScene.running()
  scene.stop()
  scene.turn()
  t.equal(scene.kidState(scene.fork(1, 1)[0] as number), 'leaving')
})

/** A trial with static listeners, whose primary serves listener 1. Its worker 2 has loaded. */
function trialWithIdleWorker(): UnitScene {
  const scene = new UnitScene()
  scene.rules = { ...scene.rules, isTrialRun: true }
  scene.fork(1, 1)
  scene.listen(1, 1)
  scene.load(2)
  return scene
}

test('cluster unit: a trial start waits for a slow worker to serve a configured listener', async (t) => {
  const scene = trialWithIdleWorker()
  t.same(kidsOf(scene.advance(15_000), 'up'), [])
  scene.listen(2)
  t.same(kidsOf(scene.advance(100), 'up'), [2, 1])
})

test('cluster unit: a trial start ends after 30 s if no worker serves a configured listener', async (t) => {
  const scene = trialWithIdleWorker()
  t.same(kidsOf(scene.advance(29_999), 'up'), [])
  t.same(kidsOf(scene.advance(1), 'up'), [2, 1])
})

test('cluster unit: is not replaced if a worker exits after the primary has forked its replacement', async (t) => {
  const scene = UnitScene.running()
  scene.listen(scene.fork(1, 1)[0] as number)
  scene.exit(2)
  t.same(kidsOf(scene.advance(60_000), 'spawn'), [])
  scene.exit(3)
  t.same(kidsOf(scene.advance(5_000), 'spawn'), [5], 'the next crash leaves too few workers')
})

test('cluster unit: a blocked primary is killed when it is replaced, unless it has recovered', async (t) => {
  for (const recovers of [false, true]) {
    const scene = UnitScene.running({ hangTimeout: 3_000 })
    t.same(kidsOf(scene.advanceSeconds(20, 1), 'spawn'), [4])
    if (recovers) scene.receiveLine(1, 'pong')
    for (const worker of scene.fork(4, 2)) scene.listen(worker)
    const effects = scene.advance(200)
    t.same(kidsOf(effects, 'leave'), [2, 3, 1])
    t.equal(kidsOf(effects, 'kill').includes(1), !recovers)
  }
})

for (const [title, isTrialRun, listens, waitMs] of [
  ['nobody else serves', false, true, 1_000],
  ['nobody else serves, but no worker listens', false, false, 30_000],
  ['the old parent serves', true, true, 10_000],
] as const) {
  test(`cluster unit: if ${title}, it waits ${waitMs} ms for a call of listen()`, async (t) => {
    const scene = new UnitScene({ appsCallListen: true })
    scene.rules = { ...scene.rules, isTrialRun }
    scene.fork(1, 1)
    scene.listen(listens ? 2 : 1)
    if (!listens) scene.load(2)
    t.same(kidsOf(scene.advance(waitMs - 1), 'up'), [])
    t.same(kidsOf(scene.advance(1), 'up'), [2, 1])
  })
}

for (const [oldParentWorkerCount, waitMs] of [
  [1, 1_000],
  [2, 10_000],
] as const) {
  test(`cluster unit: in an upgrade from ${oldParentWorkerCount} workers, the new one is up after ${waitMs} ms`, async (t) => {
    const scene = new UnitScene()
    scene.rules = { ...scene.rules, isTrialRun: true, oldParentWorkerCount }
    scene.fork(1, 2)
    scene.load(2)
    scene.load(3)
    scene.listen(2, 0)
    scene.listen(2, 1)
    t.same(kidsOf(scene.advance(waitMs - 1), 'up'), [])
    t.same(kidsOf(scene.advance(1), 'up'), [2, 3, 1])
  })
}

test('units: if memory is short, the workers of a draining primary get its 5 s too', async (t) => {
  const timeouts = { stopTimeout: 1_000, leaveTimeout: 300_000 }
  const scene = UnitScene.running({ ...timeouts, mayHavePendingWork: true })
  for (const worker of scene.fork(scene.reload(), 2)) scene.listen(worker)
  scene.advance(200)
  scene.advance(2_000)
  scene.dispatch({ type: 'noMemoryForKid' })
  for (const kid of [1, 2, 3])
    t.match(scene.kid(kid), { deadline: scene.now + 5_000, isMemoryNeeded: true })
})
