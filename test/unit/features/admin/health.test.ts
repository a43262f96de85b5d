/** The one verdict that `status`, `list`, `top` and the status page show. */

import { test } from 'tap'
import { formatServerList, formatServerStatus } from '../../../../src/cli/ctl/format-reports.js'
import { assessHealth } from '../../../../src/features/admin/report/health.js'
import { kidReport, now, statusResponse } from '../../../support/fakes/fixed-reports.js'

const kidsIn = (...states: string[]) => ({
  kids: states.map((state, i) => kidReport(i + 1, { state } as object)),
})
const finding = (about: string, kind = 'bad') => ({ about, kind, title: about, text: 'Text.' })
const overloaded = { overloadToldSince: now - 1_000 }
const requests = { total: 900, perSecond: 120, p50: 3, p99: 40, errors5xx: 9, shareOf5xx: 0.005 }

test('assessHealth: reports the worst problem, and never "Serving" for a server without kids', async (t) => {
  const finishedKid = { ...kidsIn('idle').kids[0], finished: true }
  // biome-ignore format: a table
  for (const [changes, expected] of [
    [{ listeners: [{ waiting: 0 }] }, 'running good Serving'],
    [{ listeners: [] }, 'running good Running'],
    [{ listeners: [], kids: [finishedKid] }, 'running good Finished'],
    [{ listeners: [], kids: [finishedKid, ...kidsIn('idle').kids] }, 'running good Running'],
    [kidsIn(), 'running good Idle'],
    [kidsIn('leaving'), 'running good Idle'],
    [kidsIn('pending'), 'starting warn Starting'],
    [kidsIn('leaving', 'pending'), 'starting warn Starting'],
    [{ ...kidsIn('leaving'), reloading: true }, 'starting warn Starting'],
    [{ ...kidsIn('pending'), failing: true }, 'failing bad No kid can start'],
    [{ ...kidsIn('pending', 'busy'), ...overloaded }, 'running bad Overloaded'],
    [{ findings: [finding('processors'), finding('requests')] }, 'running bad requests'],
    [{ findings: [finding('processors')], ...overloaded }, 'running bad processors'],
    [{ findings: [finding('memory', 'warn')], ...overloaded }, 'running bad Overloaded'],
    [{ findings: [finding('memory', 'warn')] }, 'running warn memory'],
    [{ phase: 'parked', ...kidsIn() }, 'parked warn Parked'],
    [{ phase: 'parked', upgrade: { state: 'running', at: now } }, 'parked warn Upgrading'],
    [{ phase: 'parked', upgrade: { state: 'failed', at: now } }, 'parked warn Parked'],
    [{ phase: 'leaving', upgrade: { state: 'running', at: now } }, 'leaving warn Stopping'],
    [{ phase: 'leaving', upgrade: { state: 'handedOver', at: now } }, 'leaving warn Replaced by an upgrade'],
    [{ listeners: [], release: { failed: true } }, 'running warn Running the code of a failed reload'],
    [{ phase: 'constructor' }, 'constructor warn constructor'],
  ] as [object, string][]) {
    const report = statusResponse(changes)
    const { phase, kind, title } = assessHealth(report)
    t.equal(`${phase} ${kind} ${title.split(':')[0]}`, expected)
    t.match(formatServerStatus(report), `\nphase       ${phase}, started 60s ago\nhealth      ${title}\n`)
    t.match(formatServerList([report]), new RegExp(` ${phase} .* ${title}\\b`))
  }
})

test('status on a terminal: a short summary that counts requests, not connections', async (t) => {
  const report = statusResponse({
    requests,
    release: { current: 'v1' },
    listeners: [{ waiting: 0 }],
  } as object)
  t.strictSame(formatServerStatus(report, true).split('\n'), [
    'server      shop, tcp://h:1, pid 100',
    'health      Serving; started 60s ago',
    'release     v1; previous: none',
    'requests    120/s; 900 in total',
    'errors      0.5% of responses are 5xx in the last 10 s; 9 in total',
    'latency     p50 3 ms, p99 40 ms',
    'kids        1 of at most 16: 1 idle',
    'memory      60M resident in parent and kids, 0% CPU',
    '',
  ])
})

test('status on a terminal: still shows a failed reload and the last crash', async (t) => {
  const reloads = [{ at: now, ok: false, reason: 'why' }]
  const crashes = { count: 1, last: { at: now, kid: 3, how: 'badly' } }
  const text = formatServerStatus(statusResponse({ reloads, crashes } as object), true)
  t.match(text, /reload failed at .*: why\ncrashes +1; .* ended badly\n$/)
})
