/** Tests reloads that check their release on traffic, in simulated time. */

import { test } from 'tap'
import { busyStage, Stage } from './canary-stage.js'
import { ofType } from './scene.js'

const minute = 60_000
const old = ['1/0', '1/1']
const count = (all: readonly number[], one: number) => all.filter((each) => each === one).length

test('reload check: one new kid joins, and no old kid drains before 20 good responses', async (t) => {
  const stage = busyStage()
  stage.reload('good', 0, { slots: 9 })
  stage.request(38)
  t.same(stage.serving, [...old, '2/0'])
  t.equal(count(stage.servedBy, 2), 19, 'the canary gets every other request')
  t.equal(stage.state.settings.slots, 4, 'the old settings still apply')
  stage.request(1)
  t.same([stage.results, stage.serving], [['reloaded'], ['2/0', '2/1']])
  t.equal(stage.state.counters.spawns, 4, 'the canary is the first kid of its generation')
  t.equal(stage.state.settings.slots, 9)
})

test('reload check: passes after 3 s with little traffic', async (t) => {
  const stage = busyStage()
  stage.reload('500')
  stage.request(2, 1_000)
  stage.request(1, 999)
  t.same(stage.results, [])
  stage.pass(1)
  t.same(stage.results, ['reloaded'])
})

test('reload check: a server without recent traffic reloads immediately', async (t) => {
  const idle = busyStage()
  idle.pass(2_000)
  const tried = new Stage()
  tried.request(3)
  for (const stage of [new Stage(), idle, tried]) {
    stage.reload('good')
    t.same(stage.results, ['reloaded'])
  }
})

test('reload check: a release that answers 500 is drained, and the old one keeps serving', async (t) => {
  const stage = busyStage()
  const { settings } = stage.state
  stage.reload('500', 0, { maxKids: 5, leastKids: 5 })
  stage.request(100)
  t.match(ofType(stage.effects, 'canaryFailed'), [
    { failure: 'status500', fresh: { requests: 10 } },
  ])
  t.same([stage.results, stage.serving], [['canaryFailed'], old])
  t.same(ofType(stage.effects, 'kill'), [])
  t.equal(stage.state.settings, settings)
})

test('reload check: a release that does not start fails like an unchecked reload', async (t) => {
  const stage = busyStage()
  stage.reload('broken')
  t.same([stage.results, stage.serving], [['reloadFailed'], old])
})

for (const speaksHttp of [true, false]) {
  const protocol = speaksHttp ? 'HTTP' : 'TCP'
  for (const behavior of ['crash', 'hang'] as const) {
    test(`reload check: two kids that ${behavior} fail the reload (${protocol})`, async (t) => {
      const stage = busyStage()
      stage.speaksHttp = speaksHttp
      stage.reload(behavior)
      stage.request(60, 200)
      t.match(ofType(stage.effects, 'canaryFailed'), [
        { failure: 'crashes', fresh: { crashes: 2 } },
      ])
      t.same([stage.results, stage.serving], [['canaryFailed'], old])
    })
  }

  test(`reload check: after one crash, a second kid restarts the check (${protocol})`, async (t) => {
    const stage = busyStage()
    stage.speaksHttp = speaksHttp
    stage.reload('good')
    stage.request(30)
    stage.crash('new')
    stage.request(30)
    t.same(stage.results, [])
    stage.request(10)
    t.same([stage.results, stage.serving], [['reloaded'], ['2/0', '2/1']])
  })
}

test('reload check: the verdict waits for a blocked canary to answer its ping', async (t) => {
  const stage = busyStage({ hangTimeout: 30_000 })
  stage.reload('good')
  stage.blocked.add(3)
  stage.request(20, 500)
  t.same(stage.results, [])
  stage.blocked.clear()
  stage.settle()
  t.same(stage.results, ['reloaded'])
})

test('reload check: a queued reload aborts the check only if its kid is blocked', async (t) => {
  for (const [behavior, result] of [
    ['hang', 'canaryAborted'],
    ['good', 'reloaded'],
  ] as const) {
    const stage = busyStage({ hangTimeout: 30_000 })
    stage.reload(behavior)
    stage.feed({ type: 'hurry' })
    stage.request(20, 200)
    t.same(stage.results, [result])
  }
})

test('reload check: a recycled kid does not count as a crash', async (t) => {
  const stage = busyStage({ maxConnections: 1 })
  stage.reload('good')
  stage.request(60)
  t.same(stage.results, ['reloaded'])
})

test("reload check with reloadStep 'all': runs after the switchover", async (t) => {
  for (const [behavior, result] of [
    ['good', 'reloaded'],
    ['500', 'canaryFailed'],
    ['crash', 'canaryFailed'],
  ] as const) {
    const stage = busyStage({ reloadStep: 'all' })
    stage.reload(behavior)
    stage.request(10, 100)
    t.same([stage.results, stage.serving], [[], ['2/0', '2/1']])
    stage.request(20)
    t.same(stage.results, [result], behavior)
    t.equal(stage.state.generations.reload, undefined)
  }
})

test('reload check with reloadStep 0: a failure halts the reload, and no old kid is respawned', async (t) => {
  const stage = busyStage({ reloadStep: 0, startKids: 3 })
  const generations = () => stage.serving.map((kid) => kid[0]).join('')
  stage.reload('500')
  t.equal(generations(), '112')
  stage.request(30, 50)
  stage.pass(5_000)
  t.same([stage.results, generations()], [['canaryFailed'], '112'])
  stage.crash('old')
  t.equal(generations(), '122')
  stage.request(1)
  stage.reload('good')
  stage.request(60, 100)
  t.same([stage.results, generations()], [['canaryFailed', 'reloaded'], '333'])
})

test('reload check with reloadStep 0: finishes even if a crashed kid gets no successor', async (t) => {
  const shrunk = busyStage({ reloadStep: 0 })
  const onDemand = busyStage({ reloadStep: 0, startKids: 1, leastKids: 0 })
  for (const stage of [shrunk, onDemand]) {
    stage.reload('good')
    stage.feed({ type: 'resize', by: -1 })
    stage.crash('new')
    stage.pass(5_000)
    t.same(stage.results, ['reloaded'])
  }
})

test("canary: has its own index and one kid's share of the traffic for its whole duration", async (t) => {
  const stage = new Stage({ startKids: 3 })
  stage.reload('good', minute)
  t.same(stage.serving, ['1/0', '1/1', '1/2', '2/3'])
  stage.request(200)
  t.equal(count(stage.servedBy, 2), 50)
  stage.pass(minute - 2_001)
  t.same(stage.results, [])
  stage.pass(1)
  t.same([stage.results, stage.serving], [['reloaded'], ['2/0', '2/1', '2/2']])
})

test('canary: the old generation still replaces and adds kids while it runs', async (t) => {
  const stage = new Stage()
  stage.reload('good', minute)
  stage.crash('old')
  stage.feed({ type: 'resize', by: 1 })
  t.same(stage.serving, ['1/0', '1/1', '1/3', '2/2'])
  stage.feed({ type: 'promote' })
  t.same([stage.results, stage.serving], [['reloaded'], ['2/0', '2/1', '2/2']])
})

test('canary: is not the primary of a program that does not fork', async (t) => {
  const stage = new Stage({ startsAlone: true })
  stage.reload('good', minute)
  t.equal(stage.kid('new')?.isPrimary, false)
  stage.feed({ type: 'promote' })
  t.match([...stage.state.kids.values()], [{ isPrimary: true, index: 0 }, { isPrimary: false }])
})

test('canary: a queued reload aborts it immediately, even while its kid is starting', async (t) => {
  for (const startsSlowly of [false, true]) {
    const stage = new Stage()
    stage.startsSlowly = startsSlowly
    stage.reload('good', minute)
    stage.feed({ type: 'hurry' })
    t.same([stage.results, stage.serving, stage.state.kids.size], [['canaryAborted'], old, 2])
  }
})

test('canary: keep-alive connections are moved away from the release that is ahead', async (t) => {
  const stage = new Stage({ pressure: true })
  stage.reload('good', minute)
  const { scene } = stage
  for (let connection = 0; connection < 3; connection++) {
    const [order] = ofType(scene.rush(), 'order')
    scene.answers(order?.kid ?? 0, 1)
    scene.says(order?.kid ?? 0, `park ${order?.seq} 1`)
  }
  const told = (fresh: number, old: number) => {
    const effects = scene.feed({
      type: 'responses',
      generation: 2,
      fresh: { requests: fresh, status500: 0, errors: 0 },
      old: { requests: old, status500: 0, errors: 0 },
      failingPath: '',
      busiestOld: 2,
    })
    return ofType(effects, 'rebalance').map(({ kid }) => kid)
  }
  t.same([told(0, 20), told(10, 20), told(20, 20)], [[2], [], [3]])
})

const onDemand = { startKids: 0, leastKids: 0, minSpare: 0, maxKids: 2, idleTimeout: 1_000 }

test('canary: an empty on-demand pool starts an old kid as the baseline', async (t) => {
  const stage = new Stage(onDemand)
  stage.request(1)
  stage.pass(5_000)
  t.same(stage.serving, [])
  stage.reload('500', minute)
  stage.pass(10_000)
  t.same(stage.serving, ['1/0', '2/2'], 'the old kid stays although it is idle')
  t.equal(stage.state.counters.spawns, 3)
  stage.request(100)
  t.same(stage.results, ['canaryFailed'])
  stage.pass(5_000)
  t.same(stage.serving, [], 'afterwards the pool shrinks again')
})
