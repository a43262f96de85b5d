/** The text that ctl prints for each fact in a report. */

import { test } from 'tap'
import { formatComparisonTable } from '../../../../src/cli/ctl/canary-text.js'
import {
  formatEventLine,
  formatKidDetails,
  formatNotableRequests,
  formatServerList,
  formatServerStatus,
  formatStackReport,
  kidColumns,
  listenersText,
} from '../../../../src/cli/ctl/format-reports.js'
import { formatTable } from '../../../../src/common/columns.js'
import { formatTimestamp } from '../../../../src/common/format.js'
import { formatCanaryHeadline } from '../../../../src/features/admin/report/status-lines.js'
import {
  canaryReport,
  kidReport,
  now,
  statusResponse,
} from '../../../support/fakes/fixed-reports.js'

const time = formatTimestamp(now, now)
const traffic = {
  received: { messages: 1, bytes: 1 },
  sent: { messages: 2, bytes: 9 },
  waiting: 0,
  dropped: 0,
}
const squeeze = (text: string) => text.replace(/ +/g, ' ')

test('ctl status: prints the full summary of a healthy server', async (t) => {
  t.strictSame(formatServerStatus(statusResponse()).split('\n'), [
    'server      shop, tcp://h:1, pid 100',
    'phase       running, started 60s ago',
    'health      Running',
    'traffic     1 connections/s',
    'kids        1 of at most 16: 1 idle',
    'memory      60M resident in parent and kids, 0% CPU',
    'generation  1 for 30s; no reload yet',
    'held        0 connections',
    'waiting     0 connections',
    'overloaded  no; 0s in total',
    'accepted    0; 1/s now, 1/s over 10 s, 1/s over 60 s',
    'lost        0 lost, 0 shed, 0 cut',
    'abandoned   0 requests whose clients gave up',
    'crashes     none',
    'killed      no kid',
    'parent      10M resident, 0% CPU',
    'versions    preforkd 1.0.0, Node.js v24.0.0',
    '',
  ])
})

test('ctl status: prints extra lines for failures, crashes, event loops, machine load and messages', async (t) => {
  const machine = { used: 1, missed: 2, cores: 3, loadAverage: 4 }
  const last = { at: now, kid: 3, how: 'badly' }
  const release = { current: 'v1', next: 'v2' }
  const loops = (length: number) => ({
    kids: Array.from({ length }, (_, i) =>
      kidReport(i + 1, { eventLoop: { utilization: i / 10, delay: 1, busy: 0 } }),
    ),
  })
  // biome-ignore format: a table
  for (const [changes, expected] of [
    [{ name: '', url: '' }, 'server no clients, pid 100\n'],
    [{ failing: true, findings: [{ text: 'Bad.' }] }, 'phase failing, started 60s ago\nhealth No kid can start\ntrouble Bad.\n'],
    [{ reloads: [{ at: now, ok: true }] }, `; last reload at ${time}\n`],
    [{ reloads: [{ at: now, ok: false, reason: 'why' }] }, `; the last reload failed at ${time}: why\n`],
    [{ reloading: true }, 'generation 1 is replacing older kids\n'],
    [{ reloading: true, canary: canaryReport(), release }, /\nrelease v1; previous: none\ncanary .* left; v2\n gen .*\ngeneration 1 for 30s/s],
    [{ canary: canaryReport() }, ' left\n'],
    [{ release }, '\non disk v2, which a reload will deploy\n'],
    [{ release: { current: 'v1' } }, 'previous: none\ntraffic '],
    [{ release: { ...release, rejected: true } }, 'was rejected: the symlink points to v2, '],
    [{ release: { ...release, rejected: true, frozen: true } }, 'was rejected: no kids will be started'],
    [{ kids: [] }, 'kids 0 of at most 16: none\n'],
    [{ kids: [kidReport(1, { blockedSince: now, waiting: 1 })] }, /: 1 blocked\n.*\nwaiting 1 connection\n/s],
    [loops(8), /\nevent loop kid 1: utilization 0%, delay 1 ms\n( kid .*\n){7}held/],
    [loops(9), /\nevent loop kid 9: .*\n( kid .*\n){7} 1 more, none busier/],
    [{ overloadToldSince: now - 3_000, newestFirst: true }, 'overloaded yes, for 3s; clients are giving up'],
    [{ crashes: { count: 0 } }, '\ncrashes none\n'],
    [{ crashes: { count: 2, last } }, `\ncrashes 2; latest at ${time}, kid 3 ended badly\n`],
    [{ crashes: { count: 2, last: { ...last, message: 'boom' } } }, 'ended badly: boom\n'],
    [{ machine }, '\nmachine using 1 of 3 CPU cores, waiting for 2 more, load average 4\n'],
    [{ machine: { ...machine, memory: { limit: 3e9, used: 1e9 } } }, '; 2.0G of 3.0G memory free\n'],
    [{ messages: traffic }, '\nmessages 1 (1 byte) from kids, 2 (9 bytes) to kids, 0 bytes waiting, 0 lost\n'],
  ] as [object, string | RegExp][]) {
    t.match(squeeze(formatServerStatus(statusResponse(changes))), expected)
  }
})

test('ctl kids: omits the number of slots for a kid without a slot limit', async (t) => {
  const kids = [kidReport(1, { held: 130, slots: 100, hasSlotLimit: false })]
  t.match(squeeze(formatTable(kidColumns(now, kids), kids)), /for held served.* 5s 130 0 /s)
})

test('ctl kids: an unknown count of failures is a dash, or no column at all', async (t) => {
  const kids = [kidReport(1, { failed: 7 }), kidReport(2, { failed: 0 }), kidReport(3)]
  const format = (shown: typeof kids) => squeeze(formatTable(kidColumns(now, shown), shown))
  t.match(format(kids), /oldest failed label\n.* 7\n.* 0\n.* -\n/)
  t.match(format([kidReport(1)]), 'oldest label', 'no kid counts its failures')
})

test('ctl kids and kid: unknown figures are dashes, and numbers are right-aligned', async (t) => {
  const eventLoop = { utilization: 0.5, delay: 20, busy: 0 }
  const busy = kidReport(2, { blockedSince: now - 2_000, oldest: now - 3_000, eventLoop })
  t.strictSame(
    formatTable(kidColumns(now, []), [kidReport(1), busy])
      .split('\n')
      .slice(1, 3),
    [
      '  1  101    1  idle             5s    0/1       0       0     50M   0%    -      -       -',
      '  2  102    1  blocked for 2s   5s    0/1       0       0     50M   0%  50%  20 ms      3s',
    ],
  )
  const linesOf = (details: object) =>
    formatKidDetails({ ...kidReport(1), connections: [], detachedConnections: [], ...details }, now)
      .split('\n')
      .slice(2, -1)
  const connections = [
    { count: 1, since: now, label: '', clients: [] },
    { count: 2, since: now, label: 'GET /', clients: ['a', 'b'] },
  ]
  t.strictSame(linesOf({}), [])
  t.strictSame(linesOf({ connections, ownMemory: 2e7, messages: traffic }), [
    'private memory: 20M',
    '1 connection for 0s',
    '2 connections for 0s from a, b: GET /',
    'messages: 1 (1 byte) from the kid, 2 (9 bytes) to the kid, 0 bytes waiting, 0 lost',
  ])
})

test('ctl stack, listeners, requests and events: missing data is explained or left out', async (t) => {
  t.equal(formatStackReport({ stack: ['f', 'g'], call: '', whyClosed: '' }), 'f\ng\n')
  t.equal(
    formatStackReport({ stack: [], call: 'reading', whyClosed: '' }),
    'not running JavaScript: it was reading\n',
  )
  t.equal(formatStackReport({ stack: [], call: '', whyClosed: '' }), 'not running JavaScript\n')
  t.match(formatStackReport({ stack: [], call: '', whyClosed: 'why' }), /available: why\n$/)
  const listener = {
    name: 'a',
    address: 'b',
    waiting: 1,
    limit: 2,
    overflows: undefined,
    accepted: 3,
  }
  t.match(squeeze(listenersText([listener])), '\na b 1 2 - 3\n')
  const record = {
    path: '',
    text: 'GET /',
    count: 4,
    since: now,
    until: now,
    at: now,
    lasted: 5,
    kid: 1,
    status: 500,
  }
  t.equal(formatNotableRequests({ failed: [], slow: [] }), 'no failed requests\n')
  t.match(
    squeeze(formatNotableRequests({ failed: [record], slow: [{ ...record, status: 0 }] }, now)),
    /\n 4 500 .* 5 ms 1 GET \/\n\nslowest requests\n.*\n - /,
  )
  t.match(
    formatEventLine({ id: 1, kind: 'gone', at: now, code: 0, signal: null, label: '' }),
    / gone +code 0$/,
  )
})

test('list command: has a row for each server, with its last crash shortened', async (t) => {
  const rowOf = (changes: object) =>
    squeeze(formatServerList([statusResponse(changes)])).split('\n')[1]
  const crashed = (message: string) => ({
    crashes: { count: 2, afterStart: 1, last: { at: now, how: 'badly', message } },
  })
  t.equal(rowOf({ name: '', url: '' }), '100 - running 60s 1 1 no clients 0 - 0 0% 60M - Running')
  t.equal(
    rowOf(crashed('')),
    `100 shop running 60s 1 1 tcp://h:1 2 ${time} ended badly 1 0% 60M - Running`,
  )
  t.match(rowOf(crashed('x'.repeat(60))), / x{60} 1 /)
  t.match(rowOf(crashed('x'.repeat(61))), / x{60}\.\.\. 1 /)
})

test('canary report: the headline shows the stage, and the table compares the two releases', async (t) => {
  t.equal(
    formatCanaryHeadline(canaryReport({ since: undefined }), now),
    'generation 2 is not up yet',
  )
  t.match(
    formatCanaryHeadline(canaryReport({ durationMs: 0 }), now),
    /is being checked on real traffic, for 10s of at most 30s$/,
  )
  t.match(
    formatCanaryHeadline(canaryReport({ movedClientsAt: now - 2_000 }), now),
    /is being checked on the clients of a drained kid, for 2s of at most 30s$/,
  )
  t.strictSame(formatComparisonTable(canaryReport()), [
    '     gen  kids  requests  errors  crashes   p50    p99  mem/kid',
    'new    2     1         8     13%        0  3 ms  40 ms      50M',
    'old    1     1         0       -        0     -      -      50M',
  ])
})

test('ctl formatting: a timestamp includes the date once it is 12 hours old', async (t) => {
  const at = new Date(2030, 0, 2, 3, 4, 5).getTime()
  t.equal(formatTimestamp(at, at + 43_199_999), '03:04:05')
  t.equal(formatTimestamp(at, at + 43_200_000), '2030-01-02 03:04:05')
})
