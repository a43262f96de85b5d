/** Tests reloads that check their release on traffic, in simulated time. */

import { test } from 'tap'
import { busySimulation, CanarySimulation } from './canary-simulation.js'
import { responseCounts } from './rollouts.js'
import { ofType } from './scenario.js'

const minuteMs = 60_000
const oldKids = ['1/0', '1/1']
const countOf = (all: readonly number[], one: number) => all.filter((each) => each === one).length

test('reload check: one new kid joins, and no old kid drains before 20 good responses', async (t) => {
  const server = busySimulation()
  server.reload('good', 0, { slots: 9 })
  server.request(38)
  t.same(server.serving, [...oldKids, '2/0'])
  t.equal(countOf(server.servedBy, 2), 19, 'the canary gets every other request')
  t.equal(server.state.settings.slots, 4, 'the old settings still apply')
  server.request(3)
  t.same([server.results, server.serving], [['reloaded'], ['2/0', '2/1']])
  t.equal(server.state.counters.spawns, 4, 'the canary is the first kid of its generation')
  t.equal(server.state.settings.slots, 9)
})

test('reload check: ends after 10 s with too little traffic', async (t) => {
  const server = busySimulation()
  server.reload('good')
  server.request(9, 1_000)
  server.request(1, 999)
  t.same(server.results, [])
  server.advance(1)
  t.same(server.results, ['reloaded'])
  t.match(ofType(server.effects, 'reloaded'), [{ check: { candidate: { failed: 0 } } }])
})

test('reload check: at 4 requests per second, goes on until the release has passed', async (t) => {
  const server = busySimulation()
  server.reload('good')
  server.request(22, 250)
  t.match(ofType(server.effects, 'reloaded'), [{ check: { candidate: { succeeded: 10 } } }])
})

test('reload check with a single kid: rejects a bad release, however long it took to start', async (t) => {
  for (const startMs of [500, 3_000, 8_000, 25_000]) {
    for (const [earlierRequests, queuedRequests] of [
      [10, 0],
      [10, 5],
      [3, 5],
    ] as const) {
      const server = new CanarySimulation({
        reloadStep: 0,
        startKids: 1,
        readyTimeout: minuteMs,
        hangTimeout: Number.POSITIVE_INFINITY,
      })
      server.request(earlierRequests)
      server.startsSlowly = true
      server.reload('500')
      server.request(queuedRequests)
      server.advance(startMs)
      server.startsSlowly = false
      server.settle()
      server.advance(1_000)
      server.request(10, 250)
      const title = `${startMs} ms, ${earlierRequests} earlier and ${queuedRequests} queued requests`
      t.same(server.results, ['canaryFailed'], title)
    }
  }
})

test('reload check with a single kid: does not wait after a few manual requests', async (t) => {
  const server = new CanarySimulation({ reloadStep: 0, startKids: 1 })
  server.request(3)
  server.reload('good')
  t.same(server.results, ['reloaded'])
})

test('reload check: with little traffic, goes on until a failing release is rejected', async (t) => {
  for (const [gapMs, result] of [
    [500, 'canaryFailed'],
    [1_900, 'canaryFailed'],
    [5_000, 'reloaded'],
  ] as const) {
    const server = busySimulation()
    server.reload('500')
    server.request(30_000 / gapMs + 1, gapMs)
    t.same(server.results, [result], `a request every ${gapMs} ms`)
  }
})

test('reload check: the result says why there was no check', async (t) => {
  const skipReason = (server: CanarySimulation) => ofType(server.effects, 'reloaded')[0]?.check
  const [idle, forced] = [new CanarySimulation(), busySimulation()]
  idle.reload('good')
  forced.dispatch({ type: 'reload', settings: forced.state.settings })
  t.same([idle, forced].map(skipReason), [
    { skipReason: 'noTraffic' },
    { skipReason: 'notRequested' },
  ])
})

test('reload check: two alternating clients each reach both the old and the new release', async (t) => {
  const server = new CanarySimulation({ startKids: 1 })
  server.reload('good', minuteMs)
  server.request(80)
  for (const client of [0, 1]) {
    const count = countOf(
      server.servedBy.filter((_, index) => index % 2 === client),
      2,
    )
    t.ok(count >= 12 && count <= 28, `${count} of 40`)
  }
})

test('reload check: a release that does not answer gets 10 requests, then one per second', async (t) => {
  const server = busySimulation()
  server.reload('good')
  const wantsTraffic = (requests: number) => {
    const candidate = responseCounts(requests, 0, { succeeded: 0 })
    const counts = {
      candidate,
      old: responseCounts(50 * requests),
      baselineFailureRate: 0,
      failingPath: '',
      busiestOldKid: undefined,
    }
    server.dispatch({ type: 'responses', generation: 2, ...counts })
    return server.state.rollout?.canary?.needsMoreTraffic
  }
  // The first counts set the baseline.
  wantsTraffic(0)
  t.same([9, 10].map(wantsTraffic), [true, false])
  server.advance(1_000)
  t.same([10, 11].map(wantsTraffic), [true, false])
})

test('reload check: old kids close idle connections once, if the new kid gets no request', async (t) => {
  const server = busySimulation({ sendsPressureNotices: true })
  const { scenario } = server
  const [order] = ofType(scenario.arriveAndTurn(), 'order')
  scenario.answerOrder(order?.kid ?? 0, 1)
  scenario.receiveLine(order?.kid ?? 0, `park ${order?.seq} 1`)
  server.reload('good')
  // The traffic pauses after 2 s, which must not end the check.
  const trimmedBySecond = [1, 2, 3, 4, 5, 6].map((second) => {
    server.advance(1_000)
    if (second <= 2) server.dispatch({ type: 'traffic', lastAt: scenario.now, responses: 100 })
    const counts = {
      candidate: responseCounts(0),
      old: responseCounts(second),
      baselineFailureRate: 0,
      failingPath: '',
    }
    server.dispatch({ type: 'responses', generation: 2, ...counts, busiestOldKid: undefined })
    return ofType(server.effects, 'trim').length
  })
  t.same([trimmedBySecond, server.results], [[0, 0, 0, 0, 1, 1], []])
})

test('reload check: a server without recent traffic reloads immediately', async (t) => {
  const idle = busySimulation()
  idle.advance(2_000)
  const manuallyTested = new CanarySimulation()
  manuallyTested.request(3)
  for (const server of [new CanarySimulation(), idle, manuallyTested]) {
    server.reload('good')
    t.same(server.results, ['reloaded'])
  }
})

test('reload check: a release that answers 500 is drained, and the old one keeps serving', async (t) => {
  const server = busySimulation()
  const { settings } = server.state
  server.reload('500', 0, { maxKids: 5, minKids: 5 })
  server.request(100)
  t.match(ofType(server.effects, 'canaryFailed'), [
    { failure: 'failures', candidate: { requests: 10 } },
  ])
  t.same([server.results, server.serving], [['canaryFailed'], oldKids])
  t.same(ofType(server.effects, 'kill'), [])
  t.equal(server.state.settings, settings)
})

test('reload check: a release that does not start fails like an unchecked reload', async (t) => {
  const server = busySimulation()
  server.reload('broken')
  t.same([server.results, server.serving], [['reloadFailed'], oldKids])
})

for (const speaksHttp of [true, false]) {
  const protocol = speaksHttp ? 'HTTP' : 'TCP'
  for (const behavior of ['crash', 'hang'] as const) {
    test(`reload check: two kids that ${behavior} fail the reload (${protocol})`, async (t) => {
      const server = busySimulation()
      server.speaksHttp = speaksHttp
      server.reload(behavior)
      server.request(60, 200)
      t.match(ofType(server.effects, 'canaryFailed'), [
        { failure: 'crashes', candidate: { crashes: 2 } },
      ])
      t.same([server.results, server.serving], [['canaryFailed'], oldKids])
    })
  }

  test(`reload check: after one crash, a second kid restarts the check (${protocol})`, async (t) => {
    const server = busySimulation()
    server.speaksHttp = speaksHttp
    server.reload('good')
    server.request(30)
    server.crash('new')
    server.request(30)
    t.same(server.results, [])
    server.request(10)
    t.same([server.results, server.serving], [['reloaded'], ['2/0', '2/1']])
  })
}

test('reload check: the verdict waits for a blocked canary to answer its ping', async (t) => {
  const server = busySimulation({ hangTimeout: 30_000 })
  server.reload('good')
  server.blocked.add(3)
  server.request(20, 500)
  t.same(server.results, [])
  server.blocked.clear()
  server.request(2)
  t.same(server.results, ['reloaded'])
})

test('reload check: a queued reload aborts the check only if its kid is blocked', async (t) => {
  for (const [behavior, result] of [
    ['hang', 'canaryAborted'],
    ['good', 'reloaded'],
  ] as const) {
    const server = busySimulation({ hangTimeout: 30_000 })
    server.reload(behavior)
    server.dispatch({ type: 'reloadQueued' })
    server.request(20, 200)
    t.same(server.results, [result])
  }
})

test('reload check: a recycled kid does not count as a crash', async (t) => {
  const server = busySimulation({ maxConnections: 1 })
  server.reload('good')
  server.request(60)
  t.same(server.results, ['reloaded'])
})

test('canary: remembers that a memory guard has replaced one of its own kids', async (t) => {
  for (const [release, reason, guardReason] of [
    ['new', 'maxRss: 1 GB', 'maxRss: 1 GB'],
    ['old', 'maxRss: 1 GB', undefined],
    ['new', 'asked', undefined],
  ] as const) {
    const server = busySimulation()
    server.reload('good', 10_000)
    server.request(10)
    server.dispatch({ type: 'recycle', kid: server.kid(release)?.number ?? 0, reason })
    server.request(200, 100)
    t.equal(ofType(server.effects, 'canaryAccepted').length, 1)
    t.equal(ofType(server.effects, 'canaryAccepted')[0]?.evidence.guardReason, guardReason)
  }
})

test("reload check with reloadStep 'all': runs after the switchover", async (t) => {
  for (const [behavior, result] of [
    ['good', 'reloaded'],
    ['500', 'canaryFailed'],
    ['crash', 'canaryFailed'],
  ] as const) {
    const server = busySimulation({ reloadStep: 'all' })
    server.reload(behavior)
    server.request(10, 100)
    t.same([server.results, server.serving], [[], ['2/0', '2/1']])
    server.request(20)
    t.same(server.results, [result], behavior)
    t.equal(server.state.rollout, undefined)
  }
})

test('reload check with reloadStep 0: a failure halts the reload, and no old kid is respawned', async (t) => {
  const server = busySimulation({ reloadStep: 0, startKids: 3 })
  const listGenerations = () => server.serving.map((kid) => kid[0]).join('')
  server.reload('500')
  t.equal(listGenerations(), '112')
  server.request(30, 50)
  server.advance(5_000)
  t.same([server.results, listGenerations()], [['canaryFailed'], '112'])
  server.crash('old')
  t.equal(listGenerations(), '122')
  server.request(1)
  server.reload('good')
  server.request(60, 100)
  t.same([server.results, listGenerations()], [['canaryFailed', 'reloaded'], '333'])
})

test('reload check with reloadStep 0: finishes even if a crashed kid gets no successor', async (t) => {
  const shrunk = busySimulation({ reloadStep: 0 })
  const onDemand = busySimulation({ reloadStep: 0, startKids: 1, minKids: 0 })
  for (const server of [shrunk, onDemand]) {
    server.reload('good')
    server.dispatch({ type: 'resize', by: -1 })
    server.crash('new')
    server.advance(5_000)
    t.same(server.results, ['reloaded'])
  }
})

test("canary: has its own index and one kid's share of the traffic for its whole duration", async (t) => {
  const server = new CanarySimulation({ startKids: 3 })
  server.reload('good', minuteMs)
  t.same(server.serving, ['1/0', '1/1', '1/2', '2/3'])
  server.request(200)
  t.equal(countOf(server.servedBy, 2), 50)
  server.advance(minuteMs - 2_001)
  t.same(server.results, [])
  server.advance(1)
  t.same([server.results, server.serving], [['reloaded'], ['2/0', '2/1', '2/2']])
})

test('canary: the old generation still replaces and adds kids while it runs', async (t) => {
  const server = new CanarySimulation()
  server.reload('good', minuteMs)
  server.crash('old')
  server.dispatch({ type: 'resize', by: 1 })
  t.same(server.serving, ['1/0', '1/1', '1/3', '2/2'])
  server.dispatch({ type: 'promote' })
  t.same([server.results, server.serving], [['reloaded'], ['2/0', '2/1', '2/2']])
})

test('canary: is not the cluster primary of an app that does not fork', async (t) => {
  const server = new CanarySimulation({ startsFirstKidAlone: true })
  server.reload('good', minuteMs)
  t.equal(server.kid('new')?.isPrimary, false)
  server.dispatch({ type: 'promote' })
  t.match([...server.state.kids.values()], [{ isPrimary: true, index: 0 }, { isPrimary: false }])
})

test('canary: a queued reload aborts it immediately, even while its kid is starting', async (t) => {
  for (const startsSlowly of [false, true]) {
    const server = new CanarySimulation()
    server.startsSlowly = startsSlowly
    server.reload('good', minuteMs)
    server.dispatch({ type: 'reloadQueued' })
    t.same(
      [server.results, server.serving, server.state.kids.size],
      [['canaryAborted'], oldKids, 2],
    )
  }
})

test('canary: keep-alive connections are moved away from the release that has more than its share', async (t) => {
  const server = new CanarySimulation({ sendsPressureNotices: true })
  server.reload('good', minuteMs)
  const { scenario } = server
  for (let connection = 0; connection < 3; connection++) {
    const [order] = ofType(scenario.arriveAndTurn(), 'order')
    scenario.answerOrder(order?.kid ?? 0, 1)
    scenario.receiveLine(order?.kid ?? 0, `park ${order?.seq} 1`)
  }
  const rebalancedKids = (fresh: number, old: number) => {
    const effects = scenario.dispatch({
      type: 'responses',
      generation: 2,
      candidate: responseCounts(fresh),
      old: responseCounts(old),
      baselineFailureRate: 0,
      failingPath: '',
      busiestOldKid: 2,
    })
    return ofType(effects, 'rebalance').map(({ kid }) => kid)
  }
  t.same(rebalancedKids(0, 500), [], "the requests during the new kid's start do not count")
  t.same([rebalancedKids(0, 520), rebalancedKids(10, 520), rebalancedKids(20, 520)], [[2], [], [3]])
})

const onDemand = { startKids: 0, minKids: 0, minSpare: 0, maxKids: 2, idleTimeout: 1_000 }

test('canary: an empty on-demand pool starts an old kid as the baseline', async (t) => {
  const server = new CanarySimulation(onDemand)
  server.request(1)
  server.advance(5_000)
  t.same(server.serving, [])
  server.reload('500', minuteMs)
  server.advance(10_000)
  t.same(server.serving, ['1/0', '2/2'], 'the old kid stays although it is idle')
  t.equal(server.state.counters.spawns, 3)
  server.request(100)
  t.same(server.results, ['canaryFailed'])
  server.advance(5_000)
  t.same(server.serving, [], 'afterwards the pool shrinks again')
})
