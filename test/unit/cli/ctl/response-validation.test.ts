/** Whatever a control socket answers, commands neither crash nor let it control the terminal. */

import type { ServerResponse } from 'node:http'
import { test } from 'tap'
import { formatDrainCuts } from '../../../../src/cli/ctl/drain-cuts.js'
import * as texts from '../../../../src/cli/ctl/format-reports.js'
import { isValidResponse, parseResponseBody } from '../../../../src/cli/ctl/response-validation.js'
import type { StatusResponse } from '../../../../src/cli/ctl/status-response.js'
import { renderScreen } from '../../../../src/cli/ctl/top-screen.js'
import { initialView } from '../../../../src/cli/ctl/top-view.js'
import { isOtherProject } from '../../../../src/cli/project-match.js'
import { formatTable } from '../../../../src/common/columns.js'
import type { SocketKind } from '../../../../src/features/admin/socket-path.js'
import { kidReport, now, statusResponse } from '../../../support/fakes/fixed-reports.js'
import { describeFailure, refusal, startMockControl } from '../../../support/fakes/mock-control.js'
import { FakeServer } from '../../../support/fakes/status-page/reports.js'
import fc from '../../../support/harness/fast-check.js'
import {
  fuzzRuns,
  hostileJsonObject,
  hostileText,
  isPlainLine,
} from '../../../support/harness/hostile-input.js'

const fake = new FakeServer({ scene: 'trouble', kids: 1, requests: true })
const { requests, options, findings, machine, reloads, listeners } = fake.status(now)
const [failed, slow] = [requests?.failed.slice(0, 1), requests?.slow.slice(0, 1)]
const project = { path: '/srv/a', realPath: '/srv/1', packageName: 'a', hasConfiguration: false }
const count = { messages: 1, bytes: 2 }
const messages = { received: count, sent: count, waiting: 0, dropped: 0 }
const release = { generation: 1, kids: 1, requests: 9, errors: 1, errorRate: 0.1, p50: 1, p99: 2 }
/** The parts of a status that a small, healthy server lacks. */
const statusParts: object[] = [
  { kids: [kidReport(1, { eventLoop: { utilization: 0.5, delay: 1, busy: 1 } })] },
  { options: options.slice(0, 1), messages, reloads, projects: [project] },
  { requests: { ...requests, failed, slow } },
  { findings: findings.slice(0, 1), machine },
  { crashes: { count: 1, last: { at: now, kid: 1, how: 'by SIGSEGV', message: 'x' } } },
  { canary: { since: now, durationMs: 1_000, new: release, old: release } },
  { release: { current: '/srv/1', previous: '/srv/0', next: '/srv/2' } },
]
const samples = fake.samples(now).slice(-3)
const kid = {
  ...kidReport(1, { eventLoop: { utilization: 0.5, delay: 1, busy: 1 } }),
  connections: [{ count: 1, since: now, label: 'GET /', clients: ['192.0.2.1:5'] }],
  detachedConnections: [{ id: 1, status: 'open' }],
  messages,
}
const members = [
  { name: 'a', state: 'ended', restarts: 1 },
  { name: 'b', state: 'up', pid: 7 },
]

function renderTop(data: object): string {
  const screen = { columns: 200, rows: 30, hasColors: false }
  const all = { report: statusResponse(), samples: [], events: [], ...data }
  return renderScreen(all, initialView, screen).join('\n')
}

const printTop = (answer: never) => renderTop({ report: answer })

function printStatus(report: StatusResponse): string {
  isOtherProject(project, report.projects)
  return texts.formatServerStatus(report) + texts.formatServerList([report])
}

type Route = [path: string, kind: SocketKind, answer: unknown, print: (answer: never) => string]

/** A valid answer for each route, and everything that commands print from it. */
const routes: Route[] = [
  ...statusParts.flatMap((part) =>
    [printStatus, printTop].map(
      (print): Route => ['/status', 'server', statusResponse(part), print],
    ),
  ),
  [
    '/status',
    'list',
    { pid: 1, file: '/a', servers: members },
    ({ servers }) => texts.formatServerList([], servers),
  ],
  ['/kids', 'server', [kid], (kids) => formatTable(texts.kidColumns(now, kids), kids)],
  ['/kids/1', 'server', kid, texts.formatKidDetails],
  [
    '/kids/1/stack',
    'server',
    { stack: ['at a'], call: '', whyClosed: '' },
    texts.formatStackReport,
  ],
  ['/requests', 'server', { failed, slow }, texts.formatNotableRequests],
  ['/stop', 'server', { cuts: [{ kid: 1, message: 'a' }] }, ({ cuts }) => formatDrainCuts(cuts)],
  ['/listeners', 'server', listeners, texts.listenersText],
  ['/options', 'server', options, texts.optionsText],
  ['/samples?after=0', 'server', samples, (answer) => renderTop({ samples: answer })],
  [
    '/events',
    'server',
    { id: 1, kind: 'kill', at: now, kid: 1, reason: 'hangs' },
    texts.formatEventLine,
  ],
]

/** The path to every value in an answer, including the answer itself. */
function listPaths(value: unknown, path: string[] = []): string[][] {
  const entries = typeof value === 'object' && value !== null ? Object.entries(value) : []
  return [path, ...entries.flatMap(([key, item]) => listPaths(item, [...path, key]))]
}

/** A copy of `value` with `replacement` at the path, if that still exists. */
function replaceAt(value: unknown, [key, ...rest]: string[], replacement: unknown): unknown {
  if (key === undefined) return replacement
  if (typeof value !== 'object' || value === null) return value
  const copy = Array.isArray(value) ? [...value] : { ...value }
  return Object.assign(copy, { [key]: replaceAt(Reflect.get(value, key), rest, replacement) })
}

/** The JSON of `answer`, in which the value at each path is replaced by other JSON, or removed. */
function replaceValues(answer: unknown, changes: [string[], string | undefined][]): string {
  const marked = changes.reduce(
    (all, [path, json], i) => replaceAt(all, path, json && `<<${i}>>`),
    answer,
  )
  return (JSON.stringify(marked) ?? '').replace(/"<<(\d)>>"/g, (_, i) => `${changes[i]?.[1]}`)
}

test('control answers: hostile values are rejected, or printed as plain text', async (t) => {
  const keys = ['name', 'at', 'state', 'text', 'last', 'new', 'old', 'memory', 'failed', 'length']
  const hostileObject = hostileJsonObject(keys)
  const scalar = fc.constantFrom('null', '1e999', '-1', '8640000000000001', '[]', '[null]', 'true')
  const text = hostileText.map((each) => JSON.stringify(`${each}\nforged`))
  const value = fc.oneof(hostileObject, scalar, text, fc.constant(undefined))
  const inputs = routes.map((route, i) => {
    const change = fc.tuple(fc.constantFrom(...listPaths(route[2])), value)
    const changes = fc.array(change, { minLength: 1, maxLength: 3 })
    // A screen of top takes ten times as long as any other output.
    const weight = route[3] === printTop || route[2] === samples ? 1 : 8
    return { weight, arbitrary: fc.tuple(fc.constant(i), changes) }
  })
  for (const [path, kind, answer] of routes) t.ok(isValidResponse(answer, path, kind), path)
  let printedCount = 0
  const property = fc.property(fc.oneof(...inputs), ([i, changes]) => {
    const [path, kind, validAnswer, print] = routes[i] as Route
    const answer = parseResponseBody(replaceValues(validAnswer, changes))
    if (!isValidResponse(answer, path, kind)) return true
    printedCount++
    const output = `${print(answer as never)}\n${JSON.stringify(answer)}`
    return !output.includes('\nforged') && output.split('\n').every(isPlainLine)
  })
  fc.assert(property, { numRuns: fuzzRuns })
  t.ok(printedCount > fuzzRuns / 4, `${printedCount} answers were printed`)
})

test('control answers: a status is invalid without a field that commands rely on', async (t) => {
  for (const field of ['version', 'projects', 'options', 'crashes', 'findings', 'canary'])
    t.notOk(
      isValidResponse({ ...statusResponse(), [field]: undefined }, '/status', 'server'),
      field,
    )
})

test('ControlClient: a malformed response becomes a one-line error', async (t) => {
  const { controlClient: control, replies, path } = await startMockControl(t)
  const invalid = `exit 1: the server at ${path} sent an invalid answer`
  const raw = (text: string) => (response: ServerResponse) => void response.socket?.end(text)
  for (const [reply, expected] of [
    [{}, invalid],
    [{ ...statusResponse(), padding: 'x'.repeat(16_000_000) }, invalid],
    [
      { ...statusResponse(), padding: Array(50_001).fill(0) },
      /^exit 3: .* is not a preforkd control/,
    ],
    [refusal('a\x1b[2J\nb'), 'exit 1: a\\x1b[2J\\x0ab'],
    [raw('HTTP/1.1 500 x\r\n\r\n\x1b[2J'), 'exit 1: the server rejected the request: \\x1b[2J'],
    [raw('HTTP/1.1 500 x\r\n\r\nnull'), 'exit 1: the server rejected the request: null'],
    [raw('HTTP/1.1 200 x\r\nContent-Length: 9\r\n\r\n{'), /^exit 3: .* did not respond: aborted/],
    [raw('HTTP/1.1 101 x\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n'), invalid],
  ] as const) {
    replies['/status'] = reply
    t.match(await control.get('/status').catch(describeFailure), expected)
  }
  replies['/events'] = (response: ServerResponse) => void response.end('data: {"kind":1}\n\n')
  t.equal(await control.streamEvents('', () => t.fail('an event')).catch(describeFailure), invalid)
})

test('formatTable: a huge cell does not widen the other rows', async (t) => {
  const columns = [
    { title: 'a', text: String },
    { title: 'b', text: () => '.' },
  ]
  t.ok(formatTable(columns, ['x'.repeat(100_000), ...'abcdefghij']).length < 103_000)
})
