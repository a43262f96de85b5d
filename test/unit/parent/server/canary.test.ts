/** Tests when a reload runs a canary, and what the log and the status show about it. */

import { test } from 'tap'
import { emptyReleaseStats, type ResponseCounts } from '../../../../src/core/rollout/verdict.js'
import { newState, type State } from '../../../../src/core/state.js'
import { parseOptions } from '../../../../src/options/parse.js'
import type { PreforkerOptions } from '../../../../src/options/registry.js'
import { buildCoreSettings } from '../../../../src/parent/loop/settings.js'
import type { ExitedKid, ReportedEffectOf } from '../../../../src/parent/reporting/log-lines.js'
import {
  canaryAcceptedLogLine,
  canaryUpLogLine,
  describeCanaryFailure,
  describeCheck,
  describeWayToDeploy,
  summarizeCheck,
} from '../../../../src/parent/server/canary-lines.js'
import { getCanaryStatus } from '../../../../src/parent/server/canary-status.js'
import {
  type ReloadMode,
  resolveCanaryCheck,
  validateReloadMode,
} from '../../../../src/parent/server/reload-mode.js'
import { responseCounts, setCanary, setRollout } from '../../core/rollouts.js'

const handler = { handler: '/h.js' }

function servingState(given: PreforkerOptions = handler): State {
  const state = newState(buildCoreSettings(parseOptions(given), []))
  state.pool.hasEverBeenUp = true
  return state
}

test('validateReloadMode: rejects unknown keys, a wrong type, and force with a canary', async (t) => {
  for (const mode of [{}, { force: true }, { canary: '1m' }, { force: true, canary: 'off' }]) {
    t.doesNotThrow(() => validateReloadMode(mode as ReloadMode), JSON.stringify(mode))
  }
  for (const [mode, message] of [
    [{ froce: true }, /accepts only force, strict and canary, not froce/],
    [{ force: 'yes' }, /force must be true or false/],
    [{ force: true, canary: '1m' }, /cannot be combined/],
  ] as const) {
    t.throws(() => validateReloadMode(mode as ReloadMode), message)
  }
})

test('reload(): its canary argument overrides the option, and force skips every check', async (t) => {
  const cases: [PreforkerOptions, ReloadMode, durationMs: number | undefined][] = [
    [handler, {}, 0],
    [{ ...handler, reloadCheck: 'off' }, {}, undefined],
    [{ app: '/a.js', listen: 'off' }, {}, undefined],
    [{ ...handler, canary: 5_000 }, {}, 5_000],
    [{ ...handler, canary: 5_000 }, { canary: 7_000 }, 7_000],
    [{ ...handler, canary: 5_000 }, { canary: 'off' }, 0],
    [{ ...handler, canary: 5_000 }, { force: true }, undefined],
    [{ ...handler, reloadStep: 0 }, {}, 0],
  ]
  for (const [options, mode, durationMs] of cases) {
    const check = resolveCanaryCheck(parseOptions(options), mode, servingState(options))
    t.equal(
      'durationMs' in check ? check.durationMs : undefined,
      durationMs,
      JSON.stringify([options, mode]),
    )
  }
})

test('reload with a canary: is refused unless exactly one release serves and can share its traffic', async (t) => {
  const [parked, neverUp, mixed] = [servingState(), servingState(), servingState()]
  parked.phase = 'parked'
  neverUp.pool.hasEverBeenUp = false
  setRollout(mixed)
  const cases: [PreforkerOptions, State, RegExp][] = [
    [{ server: 'server' }, servingState(), /with server/],
    [handler, servingState({ server: 'server' }), /with server/],
    [handler, parked, /no old release is serving/],
    [handler, neverUp, /no old release is serving/],
    [handler, mixed, /kids from two releases/],
  ]
  for (const [options, state, reason] of cases) {
    t.throws(() => resolveCanaryCheck(parseOptions(options), { canary: '1m' }, state), reason)
  }
})

const candidate = { ...responseCounts(40, 12), crashes: 2 }
const old = { ...responseCounts(90, 4), crashes: 1 }

test('canary status: compares both releases, and has a start time once its kid is up', async (t) => {
  const state = servingState()
  t.equal(getCanaryStatus(state, 0), undefined)
  const canary = Object.assign(setCanary(state, 500), { candidate, old })
  t.strictSame(getCanaryStatus(state, 1_000), {
    durationMs: 500,
    since: undefined,
    new: { generation: 2, requests: 40, errors: 12, unanswered: 0, crashes: 2 },
    old: { generation: 1, requests: 90, errors: 4, unanswered: 0, crashes: 1 },
  })
  canary.upAt = 20.4
  state.generations.current = 2
  t.has(getCanaryStatus(state, 1_000), { since: 1_020, old: { generation: 1 } })
})

test('describeCheck: connections that are all still open are no pass, and not called bad', async (t) => {
  const candidate = { ...emptyReleaseStats, requests: 5, unfinished: 5 }
  const evidence = { candidate, old: emptyReleaseStats, countsResponses: false }
  t.strictSame(describeCheck({ ...evidence, countsConnections: true }), {
    verdict: 'not checked',
    detail:
      'no connection has ended yet; 0 of 5 connections failed, 5 still open (old release: 0 of 0)',
  })
})

test('canary log lines: distinguish the default check, a canary and a promotion', async (t) => {
  const upText = (durationMs: number) =>
    canaryUpLogLine({ type: 'canaryUp', generation: 2, kid: 5, durationMs })[2]
  t.equal(upText(0), 'checking generation 2 on real traffic, with kid 5')
  t.match(upText(60_000), /^canary: generation 2 runs on kid 5 for 1 ?m/)
  for (const [durationMs, isPromoted, outcome] of [
    [0, false, 'has passed the check'],
    [500, false, 'has passed its canary'],
    [500, true, 'was promoted'],
  ] as const) {
    const evidence = {
      candidate: { ...responseCounts(40, 2), crashes: 0 },
      old,
      countsResponses: true,
    }
    const effect = {
      type: 'canaryAccepted',
      generation: 2,
      durationMs,
      isPromoted,
      evidence,
    } as const
    t.equal(
      canaryAcceptedLogLine(effect)[2],
      `generation 2 ${outcome}: 2 of 40 requests failed (old release: 4 of 90)`,
    )
  }
})

test('a release that did worse is called that, in the result and in the log', async (t) => {
  const evidence = { candidate: { ...candidate, crashes: 0 }, old, countsResponses: true }
  const detail =
    'the check could not tell whether its code is at fault; 12 of 40 requests failed (old release: 4 of 90)'
  const report = describeCheck(evidence)
  t.strictSame(report, { verdict: 'did worse', detail })
  t.equal(summarizeCheck('/srv/2', report), `/srv/2 did worse than the old release: ${detail}`)
  for (const [durationMs, isPromoted, level, text] of [
    [0, false, 'warn', `did worse than the old release: ${detail}`],
    [500, false, 'warn', `did worse than the old release: ${detail}`],
    [500, true, 'info', `was promoted: it did worse than the old release; ${detail}`],
  ] as const) {
    const line = canaryAcceptedLogLine({
      type: 'canaryAccepted',
      generation: 2,
      durationMs,
      isPromoted,
      evidence,
    })
    t.strictSame([line[0], line[2]], [level, `generation 2 ${text}`])
  }
  t.match(describeCheck({ ...evidence, guardReason: 'maxRss: 1 GB' }), {
    verdict: 'did worse',
    detail: 'was replaced (maxRss: 1 GB); 12 of 40',
  })
  t.match(describeCheck({ ...evidence, old: emptyReleaseStats }), {
    verdict: 'not checked',
    detail: /^the old release answered no request to compare with; 12 of 40/,
  })
})

test('describeCheck: a slow request has "no response" only once it has stalled', async (t) => {
  const detailOf = (stalled: number) => {
    const counts = responseCounts(97, 0, { succeeded: 51, overdue: 46, stalled })
    return describeCheck({ candidate: { ...counts, crashes: 0 }, old, countsResponses: true })
      .detail
  }
  t.match(detailOf(0), /^0 of 97 requests failed, 46 still in progress \(/)
  t.match(detailOf(6), /^6 of 97 requests got no response, 40 still in progress \(/)
})

test('describeCheck: "not checked" comes with its reason and the counts', async (t) => {
  const old = { ...responseCounts(90, 80), crashes: 0 }
  const detailOf = (counts: ResponseCounts, countsResponses = true) => {
    const { verdict, detail } = describeCheck({
      candidate: { ...counts, crashes: 0 },
      old,
      countsResponses,
    })
    t.equal(verdict, 'not checked')
    return detail
  }
  t.equal(detailOf(responseCounts(0)), 'no request reached the new release (old release: 90)')
  t.equal(
    detailOf(responseCounts(6, 1, { succeeded: 0, overdue: 1, timedOut: 1, intentional5xx: 3 })),
    'no good response; 1 of 6 requests failed, 1 got no response, 3 got 503 or similar, 1 still in progress (old release: 80 of 90)',
  )
  t.match(detailOf(responseCounts(4, 3)), /^only 1 good response, and it takes more than half/)
  t.match(detailOf(responseCounts(9)), /^only 9 good responses, and it takes 10 to pass; 0 of 9/)
  t.equal(
    detailOf(responseCounts(5, 0, { succeeded: 0, unfinished: 5 })),
    'no good response; 5 of 5 requests got a response that had not ended (old release: 80 of 90 failed)',
  )
  t.match(
    describeCheck({ candidate, old, countsResponses: true, guardReason: 'maxRss: 1 GB' }).detail,
    'a new kid used too much memory and was replaced (maxRss: 1 GB); 12 of 40',
  )
  t.match(detailOf(responseCounts(7), false), /^only crashes .*: 7$/)
  t.equal(
    describeCheck({ skipReason: 'noTraffic' }, 'unused').detail,
    'the reload saw no request that it can judge',
  )
  t.equal(describeCheck({ skipReason: 'notRequested' }, 'forced').detail, 'forced')
})

test('describeCanaryFailure: gives the failure counts, with the path, error or exit behind them', async (t) => {
  const describe = (failure: string, failingPath = '', kid?: ExitedKid, lastError?: string) =>
    describeCanaryFailure(
      { failure, candidate, old, failingPath } as ReportedEffectOf<'canaryFailed'>,
      kid,
      lastError,
    )
  t.equal(describe('failures'), '12 of 40 requests failed (old release: 4 of 90)')
  t.equal(
    describe('errorRate', 'GET /', undefined, 'no db'),
    '12 of 40 requests failed (old release: 4 of 90), such as GET /; last error: no db',
  )
  const crashes = '2 new kids crashed or hung under traffic (old release: 1)'
  t.equal(describe('crashes'), crashes)
  for (const [signal, wasRequested, label, text] of [
    ['SIGKILL', true, 'GET /', 'had to be killed, at: GET /'],
    ['SIGKILL', false, '', 'ended by SIGKILL'],
    ['SIGTERM', true, '', 'ended by SIGTERM'],
  ] as const) {
    const kid = {
      kid: 5,
      pid: 50,
      exit: { code: null, signal, wasRequested },
      ending: 'crashed' as const,
      label,
    }
    t.equal(describe('crashes', '', kid), `${crashes}; kid 5 ${text}`)
  }
})

test('describeWayToDeploy: suggests a warm-up only if requests got no response', async (t) => {
  const advise = (counts: ResponseCounts, app?: string) =>
    describeWayToDeploy(
      { failure: 'failures', candidate: counts } as ReportedEffectOf<'canaryFailed'>,
      parseOptions(app === undefined ? handler : { app }),
    )
  const unanswered = responseCounts(19, 0, { succeeded: 0, timedOut: 19 })
  t.equal(advise(candidate, '/a.js'), 'to deploy it anyway, use preforkd reload --force')
  t.match(advise(unanswered, '/a.js'), /^if it needs time to warm up, use --wait-ready.* --force$/)
  t.match(advise(unanswered), /^if it needs time to warm up, do that in its setup .* --force$/)
})
