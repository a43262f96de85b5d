/**
 * The pure overload logic of a kid: detection, accept pacing, the request queue and the concurrency
 * limit.
 */

import t from 'tap'
import {
  createAcceptPace,
  takeBudget,
} from '../../../../src/kid/runtime/scheduler/overload/accept-pace.js'
import {
  initialLimit,
  maxRunning,
  nextLimit,
} from '../../../../src/kid/runtime/scheduler/overload/concurrency-limit.js'
import {
  beginWindow,
  createOverloadDetector,
  isSaturated,
  isWindowOver,
  recordAccept,
  recordHangUp,
} from '../../../../src/kid/runtime/scheduler/overload/overload-detector.js'
import {
  createRequestQueue,
  hangUpAction,
  markHungUp,
  markStarted,
  oldestSince,
  peekNext,
  queueLength,
  type RequestQueue,
  removeRequest,
} from '../../../../src/kid/runtime/scheduler/overload/request-queue.js'
import fc from '../../../fast-check.js'

/** Replays `count` evenly spaced hang-ups. Returns whether an overload was ever detected. */
function detectsOverload({
  count = 50,
  gapMs = 60,
  requestsEach = 1,
  idleShare = 0,
  hasQueue = false,
}) {
  const detector = createOverloadDetector({ now: 0, requests: 0, hangUps: 0, idleMs: 0 })
  for (let sampleNumber = 1; sampleNumber <= count; sampleNumber++) {
    const [now, requests] = [sampleNumber * gapMs, sampleNumber * requestsEach]
    const totals = { now, requests, hangUps: sampleNumber - 1, idleMs: now * idleShare }
    if (isWindowOver(detector, now, requests)) beginWindow(detector, totals)
    if (recordHangUp(detector, { ...totals, hangUps: sampleNumber }, hasQueue)) return true
  }
  return false
}

t.test(
  'overload detector: needs a standing queue and a significant share of hang-ups',
  async (t) => {
    const table = [
      ['all clients hang up on a saturated event loop', {}, true],
      ['all hang up while requests wait for a slot', { idleShare: 0.9, hasQueue: true }, true],
      ['one in three hangs up', { requestsEach: 3 }, true],
      ['five hang up on a slow server', { count: 5, gapMs: 2_000 }, true],
      ['only four hang up', { count: 4, gapMs: 500 }, false],
      ['one client in ten hangs up', { requestsEach: 10 }, false],
      ['all hang up, but nothing waits', { idleShare: 0.5 }, false],
      ['many hang up in one moment', { gapMs: 1 }, false],
      ['the hang-ups are minutes apart', { gapMs: 60_000, hasQueue: true }, false],
    ] as const
    for (const [title, facts, expected] of table) t.equal(detectsOverload(facts), expected, title)
  },
)

t.test(
  'overload detector: triggers on five consecutive dead connections from a standing backlog',
  async (t) => {
    const playPattern = (pattern: string, gapMs: number) => {
      const detector = createOverloadDetector({ now: 0, requests: 0, hangUps: 0, idleMs: 0 })
      return [...pattern].some((letter, at) => recordAccept(detector, at * gapMs, letter === 'x'))
    }
    t.equal(playPattern('..xxxxx', 500), true)
    t.equal(playPattern('xxxx.xxxx.', 500), false, 'a live client resets the count')
    t.equal(playPattern('xxxxxxxxxx', 1), false, 'a single burst is not a standing queue')
  },
)

t.test('overload detector: a window lasts 40 requests, but from 200 ms to 10 s', async (t) => {
  const detector = createOverloadDetector({ now: 0, requests: 0, hangUps: 0, idleMs: 0 })
  const table = [
    [199, 1_000, false],
    [200, 40, true],
    [9_999, 39, false],
    [10_000, 0, true],
  ] as const
  for (const [now, requests, isOver] of table)
    t.equal(isWindowOver(detector, now, requests), isOver, `${requests} requests in ${now} ms`)
})

t.test('overload detector: a saturated loop is idle for at most 10 % of 200 ms', async (t) => {
  const isSaturatedAt = (now: number, idleMs: number) =>
    isSaturated({ now: 0, idleMs: 0 }, { now, idleMs })
  t.strictSame(
    [isSaturatedAt(200, 20), isSaturatedAt(200, 21), isSaturatedAt(199, 0)],
    [true, false, false],
  )
})

t.test('overload detector: a queue must stand for 200 ms without a break', async (t) => {
  const totalsAt = (now: number, hangUps: number) => ({ now, hangUps, requests: 20, idleMs: now })
  type Detector = ReturnType<typeof createOverloadDetector>
  const table: [string, (detector: Detector) => unknown, number, boolean][] = [
    ['200 ms', () => {}, 1_200, true],
    ['199 ms', () => {}, 1_199, false],
    [
      'a hang-up without a queue',
      (each) => recordHangUp(each, totalsAt(1_100, 2), false),
      1_200,
      false,
    ],
    ['a window with a hang-up', (each) => beginWindow(each, totalsAt(1_100, 1)), 1_200, true],
    ['a window without one', (each) => beginWindow(each, totalsAt(1_100, 0)), 1_200, false],
  ]
  for (const [title, meanwhile, now, isOverloaded] of table) {
    const detector = createOverloadDetector({ now: 0, requests: 0, hangUps: 0, idleMs: 0 })
    recordHangUp(detector, totalsAt(1_000, 1), true)
    meanwhile(detector)
    t.equal(recordHangUp(detector, totalsAt(now, 5), true), isOverloaded, title)
  }
  const acceptsDeadAt = (...times: number[]) => {
    const detector = createOverloadDetector(totalsAt(0, 0))
    return times.some((now) => recordAccept(detector, now, true))
  }
  t.equal(acceptsDeadAt(1_000, 1_001, 1_002, 1_003, 1_200), true, 'dead connections for 200 ms')
  t.equal(acceptsDeadAt(1_000, 1_001, 1_002, 1_003, 1_199), false)
})

t.test('accept pace: a saturated kid accepts about as much as it can finish', async (t) => {
  // Up to the last accept, 40 requests took 50 ms each.
  const paceAfterAccept = () => {
    const pace = createAcceptPace({ now: 0, idleMs: 0, requests: 0 })
    takeBudget(pace, { now: 5_000, idleMs: 3_000, requests: 40 }, 1)
    return pace
  }
  const table = [
    ['its turns are short', { now: 5_099, idleMs: 3_000, requests: 42 }, 100],
    ['it has been idle', { now: 6_000, idleMs: 3_300, requests: 54 }, 100],
    ['it has been busy for a second', { now: 6_000, idleMs: 3_000, requests: 60 }, 22],
    ['one request has blocked it', { now: 6_000, idleMs: 3_000, requests: 41 }, 16],
  ] as const
  for (const [title, sample, expected] of table) {
    t.equal(takeBudget(paceAfterAccept(), sample, 100), expected, title)
  }
  const pace = paceAfterAccept()
  const budgetAt = (now: number, idleMs: number) =>
    takeBudget(pace, { now, idleMs, requests: 60 }, 20)
  t.strictSame(
    [
      budgetAt(6_000, 3_000),
      budgetAt(6_001, 3_000),
      budgetAt(6_099, 3_090),
      budgetAt(6_100, 3_091),
    ],
    [20, 2, 0, 20],
    'the budget lasts 100 ms, and is lifted if the kid was idle meanwhile',
  )
})

t.test('accept pace: starts after 100 ms that were at least 80 % busy', async (t) => {
  // biome-ignore format: one row a line
  const table = [
    ['100 ms, 80 of them busy', { now: 100, idleMs: 20, requests: 8 }, 12],
    ['100 ms, 79 of them busy', { now: 100, idleMs: 21, requests: 8 }, 1_000],
    ['99 busy ms', { now: 99, idleMs: 0, requests: 8 }, 1_000],
    ['busy without any request', { now: 500, idleMs: 0, requests: 0 }, 2],
  ] as const
  for (const [title, sample, expected] of table) {
    const pace = createAcceptPace({ now: 0, idleMs: 0, requests: 0 })
    t.equal(takeBudget(pace, sample, 1_000), expected, title)
  }
})

t.test('accept pace: a pause of exactly 100 busy ms renews the budget', async (t) => {
  const pace = createAcceptPace({ now: 0, idleMs: 0, requests: 0 })
  const budgets = [300, 399, 400].map((now) =>
    takeBudget(pace, { now, idleMs: 0, requests: 10 }, 99),
  )
  t.strictSame(budgets, [11, 0, 3])
})

t.test('accept pace: forgets the cost of requests after two periods of 10 s', async (t) => {
  // Requests cost 1 ms in the first period, and 100 ms from then on.
  const budgetAfter = (...times: number[]) => {
    const pace = createAcceptPace({ now: 0, idleMs: 0, requests: 0 })
    const budgets = times.map((now) => {
      return takeBudget(pace, { now, idleMs: 0, requests: 9_900 + now / 100 }, 10_000)
    })
    return budgets.pop()
  }
  t.equal(budgetAfter(10_000, 19_750, 19_900), 84, 'the cheap requests still count')
  t.equal(budgetAfter(10_000, 20_000, 20_150), 2)
})

interface Request {
  readonly name: string
  readonly since: number
}

function queueOf(...times: number[]) {
  const queue = createRequestQueue<Request>()
  queue.waiting.push(...times.map((since, at) => ({ name: 'abcdefghijkl'.charAt(at), since })))
  return queue
}

function startAll(queue: RequestQueue<Request>, now: number): string {
  let names = ''
  for (let next = peekNext(queue, now); next !== undefined; next = peekNext(queue, now)) {
    markStarted(queue, next)
    names += next.name
  }
  return names
}

t.test('request queue: the newest starts first, and deferred requests last in order', async (t) => {
  const queue = queueOf(0, 1, 2, 3, 4, 5)
  const [, b, c, , e] = queue.waiting as Request[]
  markHungUp(queue, b as Request, 'defer', 10)
  markHungUp(queue, c as Request, 'skip', 10)
  markHungUp(queue, e as Request, 'defer', 10)
  t.equal(startAll(queue, 20), 'fdabe')
  t.equal(oldestSince(queue), Number.POSITIVE_INFINITY)
})

t.test('request queue: a client that outlasts the others gets every fourth start', async (t) => {
  const playQueue = (now: number) => {
    const queue = queueOf(0, 0, 0, ...Array(7).fill(now))
    markHungUp(queue, queue.waiting[0] as Request, 'skip', 2_000)
    return startAll(queue, now)
  }
  t.equal(playQueue(3_900), 'jihgfedcb', 'not while it may be about to hang up as well')
  t.equal(playQueue(4_000), 'jihbgfecd')
})

t.test('request queue: a beacon does not shorten the estimated client timeout', async (t) => {
  const queue = queueOf(0, 2_000)
  markHungUp(queue, queue.waiting[0] as Request, 'skip', 2_000)
  markHungUp(queue, queue.waiting[0] as Request, 'defer', 2_001)
  t.equal(queue.clientTimeoutMs, 2_000)
})

t.test('request queue: estimates the client timeout from waits of 250 ms or more', async (t) => {
  const queue = queueOf(0, 0, 0)
  const estimates = [249, 250, 1_250].map((now) => {
    markHungUp(queue, queue.waiting[0] as Request, 'skip', now)
    return queue.clientTimeoutMs
  })
  t.strictSame(estimates, [0, 250, 350])
})

t.test('request queue: no client counts as patient within its first second', async (t) => {
  t.equal(startAll(queueOf(0, 0, 0, 0, 0), 999), 'edcba')
  t.equal(startAll(queueOf(0, 0, 0, 0, 0), 1_000), 'edcab')
})

t.test('request queue: its age is that of the oldest request, deferred or not', async (t) => {
  for (const deferredIndex of [0, 1]) {
    const queue = queueOf(10, 20)
    markHungUp(queue, queue.waiting[deferredIndex] as Request, 'defer', 30)
    removeRequest(queue, { name: 'never queued', since: 0 })
    t.strictSame([oldestSince(queue), queueLength(queue)], [10, 2])
  }
})

t.test('request queue: in every order of events, each request leaves exactly once', async (t) => {
  const moves = ['arrive', 'start', 'skip', 'defer', 'withdraw', 'wait'] as const
  const violations = new Set<string>()
  let sequenceCount = 0
  const playSequence = (sequence: readonly (typeof moves)[number][]) => {
    const queue = createRequestQueue<Request>()
    const queuedRequests = new Set<Request>()
    let now = 0
    const markDequeued = (request: Request) =>
      queuedRequests.delete(request) || violations.add('left twice')
    const start = () => {
      const next = peekNext(queue, now)
      if (next === undefined) return
      if (queue.deferred.includes(next) && queue.waiting.length > 0)
        violations.add('deferred first')
      markStarted(queue, next)
      markDequeued(next)
    }
    for (const move of sequence) {
      const [oldest] = queue.waiting
      const candidateRequest = queue.deferred[0] ?? oldest
      if (move === 'arrive') {
        const request = { name: '', since: now }
        queue.waiting.push(request)
        queuedRequests.add(request)
      } else if (move === 'start') start()
      else if (move === 'wait') now += 3_000
      else if (move === 'withdraw' && candidateRequest !== undefined) {
        removeRequest(queue, candidateRequest)
        markDequeued(candidateRequest)
      } else if (move !== 'withdraw' && oldest !== undefined) {
        markHungUp(queue, oldest, move, now)
        if (move === 'skip') markDequeued(oldest)
      }
      if (queueLength(queue) !== queuedRequests.size) violations.add('wrong length')
    }
    for (let requestsLeft = queuedRequests.size; requestsLeft > 0; requestsLeft--) start()
    if (queuedRequests.size + queueLength(queue) > 0) violations.add('never started')
    sequenceCount++
  }
  const extendSequence = (sequence: (typeof moves)[number][]): void => {
    if (sequence.length === 8) playSequence(sequence)
    else for (const move of moves) extendSequence([...sequence, move])
  }
  extendSequence(['arrive', 'arrive'])
  t.strictSame([...violations], [])
  t.equal(sequenceCount, 6 ** 6)
})

t.test('hangUpAction: each rule skips or defers the requests of closed clients', async (t) => {
  const actions = (['safe', 'given up', 'none'] as const).map((rule) =>
    [true, false]
      .flatMap((isSafe) =>
        [true, false].map((hasGivenUp) => hangUpAction(rule, { isSafe, hasGivenUp })),
      )
      .join(' '),
  )
  t.strictSame(actions, [
    'skip skip defer defer',
    'skip defer skip defer',
    'defer defer defer defer',
  ])
})

/** The limit after `totalMs` of identical samples. */
function limitAfter(totalMs: number, sample: object, value = initialLimit.value): number {
  let limit = { ...initialLimit, value }
  const defaults = { elapsedMs: 20, idleMs: 0, delayMs: 10, isBinding: true, oldestMs: 0 }
  for (let elapsedMs = 0; elapsedMs < totalMs; elapsedMs += 20)
    limit = nextLimit(limit, { ...defaults, ...sample })
  return maxRunning(limit)
}

t.test('concurrency limit: follows the utilization of the event loop', async (t) => {
  t.equal(limitAfter(20_000, {}, 100), 2, 'a saturated loop runs two requests at a time')
  t.ok(limitAfter(400, { idleMs: 20 }) > 400, 'an idle loop soon runs hundreds')
  t.equal(
    limitAfter(400, { idleMs: 20, isBinding: false }),
    2,
    'the limit grows only while requests wait',
  )
  t.equal(
    limitAfter(980, { idleMs: 20, oldestMs: 1_000 }),
    4,
    'the limit grows slowly if requests take long',
  )
  t.equal(limitAfter(60, { delayMs: 500 }, 64), 8, 'a long timer delay halves the limit')
  t.ok(limitAfter(600, { delayMs: 0 }) > 100, 'a loop that only polls is not saturated')
})

t.test('concurrency limit: changes its rule at the exact thresholds', async (t) => {
  const busy = { elapsedMs: 50, idleMs: 0, delayMs: 10, isBinding: true, oldestMs: 0 }
  const table = [
    ['a timer is 200 ms late', { delayMs: 200 }, 150, 50, 0],
    ['a timer is 199 ms late', { delayMs: 199 }, 150, 96, 0],
    ['timers were punctual for 200 ms', { delayMs: 2 }, 150, 200, 200],
    ['timers were punctual for 199 ms', { delayMs: 2 }, 149, 96, 199],
    ['a timer is 3 ms late', { delayMs: 3 }, 150, 96, 0],
    ['25 idle ms', { elapsedMs: 25, idleMs: 25 }, 0, 141, 0],
    ['more idle time than has passed', { elapsedMs: 25, idleMs: 40 }, 0, 141, 0],
  ] as const
  for (const [title, sample, promptMs, ...expected] of table) {
    const limit = nextLimit({ value: 100, promptMs }, { ...busy, ...sample })
    t.strictSame([Math.round(limit.value), limit.promptMs], expected, title)
  }
})

t.test('concurrency limit: is at least 2, and at most doubles in one sample', async (t) => {
  const durationMs = fc.double({ min: 0, max: 60_000, noNaN: true })
  const sample = fc.record({
    elapsedMs: durationMs,
    idleMs: durationMs,
    delayMs: durationMs,
    oldestMs: durationMs,
    isBinding: fc.boolean(),
  })
  const property = fc.property(fc.array(sample, { maxLength: 30 }), (samples) => {
    let limit = initialLimit
    return samples.every((each) => {
      const before = limit.value
      limit = nextLimit(limit, each)
      return limit.value >= 2 && limit.value <= 2 * before
    })
  })
  t.doesNotThrow(() => fc.assert(property))
})
