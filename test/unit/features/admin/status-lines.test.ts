/** The lines that `preforkd status` and the status page share. */

import { test } from 'tap'
import { formatServerStatus } from '../../../../src/cli/ctl/format-reports.js'
import { isValidResponse } from '../../../../src/cli/ctl/response-validation.js'
import { formatTimestamp } from '../../../../src/common/format.js'
import { redactReport, type ShownReport } from '../../../../src/features/admin/report/redact.js'
import { describeStatus, recentMs } from '../../../../src/features/admin/report/status-lines.js'
import {
  canaryReport,
  kidReport,
  now,
  serverReport,
  statusResponse,
} from '../../../support/fakes/fixed-reports.js'

const time = formatTimestamp(now, now)
const listNotices = (report: ShownReport) =>
  describeStatus(report).flatMap(([label, text, kind]) => (kind ? `${kind} ${label}: ${text}` : []))

/** A reload to generation 2, with kids such as `1 idle`. */
const reloadWith = (...kids: string[]) => ({
  reloading: true,
  generation: 2,
  kids: kids.map((kid, i) =>
    kidReport(i + 1, { generation: Number(kid[0]), state: kid.slice(2) } as object),
  ),
})
const failed = (reason: string) => ({ reloads: [{ at: now, ok: false, reason }] })
const upgrade = (state: string, reason?: string) => ({ upgrade: { state, at: now, reason } })
const kidsFailing = (...counts: [failed: number, total: number][]) => ({
  kids: counts.map(([failed, total], i) => kidReport(i + 1, { recent: { failed, total } })),
})
const overloaded = { overloadToldSince: now - 3_000, overloadedSince: now - 3_000 }
const rejected = { current: '/a', rejected: true }

test('describeStatus: each state has its notice, which a brief status prints too', async (t) => {
  // biome-ignore format: a table
  for (const [changes, ...expected] of [
    [{}],
    [reloadWith('1 idle', '2 pending'), 'info reload: in progress: generation 2 is starting'],
    [reloadWith('1 leaving'), 'info reload: in progress: generation 2 is waiting for 1 older kid to exit'],
    [reloadWith('1 idle', '1 busy', '1 leaving', '2 idle'), 'info reload: in progress: generation 2 is replacing 2 older kids'],
    [{ reloading: true, canary: canaryReport({ since: undefined }) }, 'info reload: in progress: generation 2 is starting'],
    [{ reloading: true, canary: canaryReport() }, 'info reload: in progress: generation 2 is being checked on real traffic'],
    [{ ...reloadWith(), runningReload: 'rollback' }, 'info reload: a rollback is in progress: generation 2 is starting'],
    [{ runningReload: 'normal' }, 'info reload: in progress'],
    [{ runningReload: 'normal', slowStart: 'port 80' }, 'warn reload: in progress: port 80'],
    [{ slowStart: 'an upgrade' }],
    [{ predrain: { kid: 1, leftMs: 7_200, awaits: 'a timer' } }, 'info old kid: kid 1 waits for a timer; the app keeps serving, and drains in at most 8 s (leaveTimeout)'],
    [{ ...reloadWith('1 idle'), predrain: { kid: 1, leftMs: 30_000 } }, 'info reload: in progress: generation 2 is waiting for 1 older kid to exit', 'info old kid: kid 1 waits for its earlier connections and work; the app keeps serving, and drains in at most 30 s (leaveTimeout)'],
    [failed('reload failed: why; generation 1 keeps serving; advice'), `warn generation: 1 for 30s; the last reload failed at ${time}: why; advice`],
    [failed('why; no kid is serving: the parent keeps retrying'), `warn generation: 1 for 30s; the last reload failed at ${time}: why`],
    [{ reloads: [{ at: now, ok: false, reason: 'why', isCanceled: true }] }],
    [{ release: rejected }, 'warn on disk: the code on disk was rejected: new kids start from it anyway'],
    [{ release: { ...rejected, next: '/b' } }, 'warn on disk: the code on disk was rejected: the symlink points to /b, but kids start from the current one'],
    [overloaded, 'bad overloaded: yes, for 3s; all kids are busy and connections are waiting'],
    [{ ...overloaded, kids: [] }, 'bad overloaded: yes, for 3s; no kid is up to take connections'],
    [{ ...overloaded, overloadedSince: 0 }, 'warn overloaded: yes, for 3s; connections had to wait, but none is waiting now'],
    [{ ...overloaded, phase: 'draining' }],
    [{ ...overloaded, phase: 'draining', oneCopyHint: 'hint' }, 'info copies: hint'],
    [{ kids: [kidReport(7, { blockedSince: now - 2_000 })] }, 'warn trouble: Kid 7 is blocked: its event loop has not run for 2s.'],
    [{ lastShedAt: now }, `warn lost: 0 lost, 0 shed, 0 cut; last connection shed at ${time}`],
    [{ lastKill: { at: now, kid: 3, reason: 'hangs' }, counters: { kills: { hangs: 2 } } }, `warn killed: 2 kids for hanging; latest at ${time}, kid 3`],
    [{ lastKill: { at: now, kid: 3, reason: 'news' }, counters: { kills: { asked: 1, news: 1 } } }, `warn killed: 1 kid on request, 1 kid for news; latest at ${time}, kid 3 for news`],
    [failed('why; the old release, /a, is being started again'), `warn generation: 1 for 30s; the last reload failed at ${time}: why`],
    [{ ...failed('why'), release: { failed: true } }, `warn generation: 1 for 30s, which has failed and was not rolled back; the last reload failed at ${time}: why`],
    [upgrade('running'), 'info upgrade: in progress for 0s: the new parent is starting'],
    [{ ...upgrade('running'), phase: 'parked' }, 'info upgrade: in progress for 0s: the new parent is waiting for 1 older kid to exit'],
    [{ ...upgrade('running'), phase: 'parked', kids: [] }, 'info upgrade: in progress for 0s: the new parent is starting'],
    [{ ...upgrade('running'), slowStart: 'upgrade: it is slow' }, 'warn upgrade: in progress for 0s: it is slow'],
    [upgrade('failed', 'why'), `warn upgrade: failed at ${time}, so the old parent was kept: why`],
    [{ ...upgrade('failed'), ...reloadWith(), runningReload: 'restore' }, `warn upgrade: failed at ${time}, so the old parent is starting its kids again`],
    [upgrade('handedOver'), `info upgrade: completed at ${time}: a new parent has taken over, and this one drains`],
    [upgrade('completed'), `info upgrade: completed at ${time}: this parent has taken over`],
    [{ upgrade: { state: 'failed', at: now - recentMs } }],
    [kidsFailing([3, 6], [0, 9]), 'warn trouble: Kid 1 is failing: 3 of 6 connections failed in the last 10 s, and 0 of 9 in the other kid.'],
    [kidsFailing([3, 3], [1, 9], [4, 4], [0, 0]), 'warn trouble: Kids 1, 3 are failing: 7 of 7 connections failed in the last 10 s, and 1 of 9 in the other kids.'],
    [kidsFailing(...Array(7).fill([3, 3]), [0, 1]), 'warn trouble: Kids 1, 2, 3, 4, 5 and 2 more are failing: 21 of 21 connections failed in the last 10 s, and 0 of 1 in the other kid.'],
    [kidsFailing([2, 2], [3, 7], [0, 9])],
    [kidsFailing([5, 5], [5, 5])],
    [kidsFailing([38, 38], [0, 0], [2, 2])],
    [{ lastLostAt: now - recentMs, crashes: { count: 1, last: { at: now - recentMs, kid: 1 } } }],
  ] as [object, ...string[]][]) {
    const report = statusResponse(changes)
    t.strictSame(listNotices(report), expected)
    const printed = formatServerStatus(report, true).replace(/ +/g, ' ')
    for (const notice of expected) t.match(printed, notice.replace(/^\w+ (.*?):/, '\n$1'))
  }
})

test('status: a generation whose reload waits for a port has no age', async (t) => {
  const report = statusResponse({ generation: 2, runningReload: 'normal' })
  t.match(formatServerStatus(report), '\ngeneration  2\n')
})

test('describeStatus: a redacted report has the same notices, without paths or reasons', async (t) => {
  const report = serverReport({
    ...failed('secret'),
    ...reloadWith(),
    ...upgrade('failed', 'secret'),
    slowStart: 'secret',
    release: { ...rejected, current: '/secret/1', previous: '/secret/0', next: '/secret/2' },
    crashes: { count: 1, last: { at: now, kid: 3, how: 'secret', message: 'secret' } },
  } as object)
  const json = JSON.stringify(redactReport(report))
  t.notMatch(json, 'secret')
  t.strictSame(listNotices(JSON.parse(json)), [
    `warn upgrade: failed at ${time}, so the old parent was kept`,
    'info reload: in progress: generation 2 is starting',
    'warn on disk: the code on disk was rejected: the symlink points to another release, but kids start from the current one',
    `warn generation: 2 is replacing older kids; the last reload failed at ${time}`,
    `warn crashes: 1; latest at ${time}, kid 3`,
  ])
})

test('control answers: a time that is no date is rejected before status formats it', async (t) => {
  const isValid = (changes: object) => isValidResponse(statusResponse(changes), '/status', 'server')
  t.ok(isValid({}), 'a server need not report these times')
  for (const changes of [
    { lastLostAt: 1e99 },
    { lastShedAt: 1e99 },
    { lastKill: { at: 'x' } },
    { upgrade: { at: 1e99 } },
  ])
    t.notOk(isValid(changes), JSON.stringify(changes))
})

test('redactReport: an untrusted client sees that one copy waits, but not for what', async (t) => {
  const predrain = { kid: 1, leftMs: 5_000, awaits: 'a request (in progress: GET /secret)' }
  const json = JSON.stringify(redactReport({ ...serverReport(), predrain }))
  t.strictSame(JSON.parse(json).predrain, { kid: 1, leftMs: 5_000 })
})
