/** What each admin route reveals, accepts and refuses, in each state of the server. */

import { EventEmitter } from 'node:events'
import type { ServerResponse } from 'node:http'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { type Test, test } from 'tap'
import { createControlRoutes } from '../../../../src/features/admin/control-routes.js'
import type { KidInspection } from '../../../../src/features/admin/inputs.js'
import { createReadRoutes } from '../../../../src/features/admin/read-routes.js'
import { renderMetrics } from '../../../../src/features/admin/report/metrics.js'
import { redactReport } from '../../../../src/features/admin/report/redact.js'
import { ReportCache } from '../../../../src/features/admin/report/report.js'
import {
  type AdminRequest,
  type AdminResponse,
  HttpError,
  parseVariables,
  type StreamResponse,
} from '../../../../src/features/admin/route.js'
import { canaryReport, now, serverReport } from '../../../support/fakes/fixed-reports.js'
import { FakeServer } from '../../../support/fakes/status-page/reports.js'
import { adminRequest, createCollector } from './scripted-collector.js'

function setUp(t: Test) {
  const context = createCollector(t)
  const { server, inputs, collector } = context
  const cache = new ReportCache(collector)
  const routes = {
    ...createReadRoutes(collector, cache),
    ...createControlRoutes(server.view, inputs, collector.drainCuts, () => cache.invalidate()),
  }
  const respond = async (url: string, changes?: Partial<AdminRequest>) => {
    const request = adminRequest(url, changes)
    return routes[request.path]?.(request)
  }
  /** Resolves to the body as text, or to the status and message of a refusal. */
  const call = (url: string, changes?: Partial<AdminRequest>) =>
    respond(url, changes).then((response) => {
      const { body } = response as AdminResponse
      return typeof body === 'string' ? body : JSON.stringify(body)
    }, describeRefusal)
  return { ...context, respond, call }
}

function describeRefusal(error: unknown): string {
  if (!(error instanceof HttpError)) throw error
  return `${error.status} ${error.message}`
}

const ok = '{"ok":true}'

test('read-only admin routes: only trusted clients see labels, options and files', async (t) => {
  const { server, call } = setUp(t)
  server.setKid(1, { activeBatches: [{ seq: 1, count: 1, startedAt: 5, label: 'secret' }] })
  const clients = ['first', 'later', 'other'].map((text, i) => ({ seq: i < 2 ? 1 : 2, text }))
  Object.assign(server, { requestConnectionReport: async () => ({ clients, detached: [] }) })
  Object.assign(server, { listSymlinks: () => [] })
  for (const url of ['/status', '/kids', '/kids/N', '/connections', '/fpm?full']) {
    t.match(await call(url), 'secret', url)
    t.notMatch(await call(url, { isTrusted: false }), /secret|^4/, url)
  }
  for (const url of ['/requests', '/options', '/configuration']) {
    t.match(await call(url), /^[[{]/, url)
    t.match(await call(url, { isTrusted: false }), /^403 /, url)
  }
  t.match(await call('/kids/N'), '"clients":["first"]')
  t.match(await call('/kids/N', { kidNumber: 9 }), /^404 there is no kid 9/)
  t.match(await call('/fpm?json'), /^\{"pool":(?!.*secret)/)
})

test('read-only admin routes: a report waits until the kids have been pinged', async (t) => {
  const { clock, server, call } = setUp(t)
  const pingSilentKids = async () => {
    await nextTurn()
    server.setKid(1, { ping: { timeoutStartedAt: 5, isLate: true } })
  }
  Object.assign(server.parent ?? {}, { pingSilentKids })
  for (const url of ['/status', '/kids/N']) {
    server.setKid(1, { ping: undefined })
    clock.advance(100)
    t.match(await call(url, { isTrusted: false }), '"blockedSince":', url)
  }
})

test('redactReport: keeps the figures, without paths, addresses and error texts', async (t) => {
  const report = new FakeServer({ scene: 'trouble', kids: 3, requests: true }).status(now)
  const crashes = { count: 1, last: { at: now, kid: 2, how: 'secret', message: 'secret' } }
  const release = { current: '/srv/secret', rejected: true, frozen: false }
  const redacted = redactReport({ ...report, options: [], crashes, release } as never)
  t.notMatch(JSON.stringify(redacted), /secret|GET|POST|SyntaxError|127\.0|"pid"|"web"/)
  t.has(redacted, {
    requests: { p99: 2_310 },
    crashes: { count: 1, last: { at: now, kid: 2 } },
    release: { rejected: true },
    listeners: [{ limit: 2_048 }],
  })
})

test('metrics: a server that is starting is not running', async (t) => {
  t.match(renderMetrics(serverReport(), false, [], true), /^preforkd_running 0$/m)
})

test('metrics: include overload, phase and canary, and listener names only for trusted clients', async (t) => {
  const listeners = [{ name: 'web', address: '', waiting: 3, limit: 9, overflows: 0, accepted: 0 }]
  const calm = renderMetrics(serverReport({ listeners }), false, [])
  const changes = { listeners, overloadedSince: 1, canary: canaryReport() }
  const troubled = renderMetrics(serverReport({ ...changes, phase: 'parked' }), true, [])
  const select = (page: string) =>
    page.match(
      /(?<=^preforkd_)(running|canary|canary_response_p99\w*|listen_queue|overloaded)\b.*/gm,
    )
  t.strictSame(select(calm), [
    'running 1',
    'canary 0',
    'listen_queue{listener="0"} 3',
    'overloaded 0',
  ])
  t.strictSame(select(troubled), [
    'running 0',
    'canary 1',
    'canary_response_p99_seconds{release="new"} 0.04',
    'listen_queue{listener="web"} 3',
    'overloaded 1',
  ])
})

test("control routes: an upgrade does not report an earlier reload's release and check", async (t) => {
  const { server, call } = setUp(t)
  Object.assign(server, {
    lastReload: { release: '/earlier', check: { verdict: 'passed' } },
    service: { upgradeWith: async () => {}, warnings: () => [] },
  })
  t.equal(await call('/upgrade'), ok)
})

test('control routes: a bad request is refused with its cause', async (t) => {
  const { server, state, call } = setUp(t)
  Object.assign(server.parent ?? {}, { signalKid: () => false })
  // biome-ignore format: a table
  for (const [url, refusal] of [
    ['/reload?force=1', /^400 force must be yes or no, not "1"$/],
    ['/reload?canary=soon', /^400 canary /],
    ['/resize?by=4', /^400 by must be .* ctl resize \+1 .* put kids: 4 .* preforkd reload, or stop the server/],
    ['/resize', /^400 by must be 1 or \+1 or -1$/],
    ['/log-level?level=loud', /^400 level /],
    ['/shed?listener=1', /^404 there is no listener 1$/],
    ['/shed?listener=-1', /^404 there is no listener -1$/],
    ['/kids/N/signal?name=KILL', /^400 name must be HUP or /],
    ['/kids/N/signal?name=HUP', /^404 there is no kid 1/],
    ['/kids/N/stack', /^409 kid 1 is not a Node.js process/],
    ['/environment', /^409 only a service can update its environment$/],
    ['/upgrade', /^409 only a service can be upgraded$/],
    ['/resume', /^409 the server is not parked, but running$/],
  ] as const) {
    t.match(await call(url), refusal, url)
  }
  for (const url of ['/kids/N/recycle', '/kids/N/stack']) {
    t.match(await call(url, { kidNumber: 9 }), /^404 there is no kid 9/, url)
  }
  state.pool.frozenBeforeKid = 3
  t.match(await call('/kids/N/recycle'), /^409 the code on disk was rejected/)
  state.phase = 'parked'
  for (const url of ['/park', '/resize?by=1', '/shed']) {
    t.equal(await call(url), '409 the server is not running, but parked', url)
  }
  server.parent = undefined
  t.equal(await call('/park'), '409 the server is not running, but new')
})

test('control routes: a failed operation gets a 409, and every request is logged', async (t) => {
  const { server, call } = setUp(t)
  const fail = (...args: unknown[]) => Promise.reject(new Error(JSON.stringify(args)))
  server.service = { reload: fail, reloadWithEnvironment: fail, rollback: fail, upgradeWith: fail }
  t.equal(await call('/reload?force=yes'), '409 [{"force":true,"strict":false}]')
  t.equal(
    await call('/environment', { body: '{"A":"b"}' }),
    '409 [{"A":"b"},{"force":false,"strict":false}]',
  )
  t.equal(await call('/rollback', { client: {} as never }), '409 []')
  t.strictSame(server.lines, [
    'info: admin command: /reload?force=yes, by process 7 of user 8',
    'info: admin command: /environment, by process 7 of user 8',
    'info: admin command: /rollback, by an unidentified process',
  ])
})

test('control routes: /status shows a change at once, and /stop responds once the server has stopped', async (t) => {
  const { server, state, call } = setUp(t)
  const resize = (by: number) =>
    Object.assign(state.settings, { maxKids: state.settings.maxKids + by })
  const stops: unknown[] = []
  Object.assign(server, { resize, stop: async (options: object) => stops.push(options) })
  t.match(await call('/status'), '"maxKids":4')
  t.equal(await call('/resize?by=-1'), '{"ok":true,"maxKids":3,"fixed":false}')
  t.match(await call('/status'), '"maxKids":3')
  t.equal(await call('/resize?by=+1'), '{"ok":true,"maxKids":4,"fixed":false}')
  t.strictSame([await call('/log-level?level=debug'), server.log.level], [ok, 'debug'])
  const responses = [call('/stop'), call('/stop?graceful=no')]
  t.equal(await Promise.race([...responses, nextTurn('pending')]), 'pending')
  server.emit('stop')
  t.strictSame(await Promise.all(responses), [ok, ok])
  t.strictSame(stops, [{ graceful: true }, { graceful: false }])
})

test('/shed: closes no more connections than were waiting when it was called', async (t) => {
  const { server, call } = setUp(t)
  server.scenario.backlogs = [4]
  for (const [batches, shed] of [
    [[2, 2, 2], 4],
    [[1, 0, 2], 1],
  ] as [number[], number][]) {
    Object.assign(server.parent ?? {}, { shedConnections: () => batches.shift() })
    t.equal(await call('/shed'), JSON.stringify({ ok: true, shed }))
  }
})

test('parseVariables: accepts only a JSON object of valid environment variables', async (t) => {
  t.strictSame(parseVariables('{"A":"","b c":"="}'), { A: '', 'b c': '=' })
  for (const body of ['', 'null', '["a"]', '{"A":["a"]}', '{"A=":""}', '{"A":"\\u0000"}']) {
    t.throws(() => parseVariables(body), /must be a JSON object/, body)
  }
})

/** Gives kid 1 an inspection, whose inspector opens unless the test says otherwise. */
function addInspection({ inputs }: ReturnType<typeof setUp>) {
  const inspection = {
    isBusy: false,
    opens: true,
    whyClosed: '',
    expectedClients: 0,
    inspectorNotices: { expectClient: () => void inspection.expectedClients++ },
    async withInspector(session: (client: never) => Promise<void>) {
      if (inspection.opens) await session({ address: 'a', closed: new Promise(() => {}) } as never)
    },
  }
  const stack = { capture: async () => ({ stack: ['f'], call: '', whyUnavailable: '' }) }
  const kidInspection: KidInspection = { stack, inspector: inspection }
  Object.assign(inputs, { inspections: new Map([[1, kidInspection]]) })
  return inspection
}

test('/kids/N/stack: does not wait for the inspector', async (t) => {
  const context = setUp(t)
  addInspection(context).isBusy = true
  t.match(await context.call('/kids/N/stack'), '{"stack":["f"],"call":"","whyClosed":"",')
})

test('/kids/N/inspector: waits two seconds for the previous inspection to end', async (t) => {
  const context = setUp(t)
  const inspection = addInspection(context)
  const callAfterBusy = async (ms: number, isBusy: boolean) => {
    inspection.isBusy = true
    const response = context
      .respond('/kids/N/inspector?for=profile')
      .then(() => 'free', describeRefusal)
    await nextTurn()
    context.clock.advance(ms)
    inspection.isBusy = isBusy
    return response
  }
  t.equal(await callAfterBusy(1_999, false), 'free')
  t.equal(await callAfterBusy(2_000, true), '409 kid 1 is already being inspected')
})

test("/kids/N/inspector: only a heap snapshot pauses the kid's orders, until the client disconnects", async (t) => {
  const context = setUp(t)
  const inspection = addInspection(context)
  const open = async (purpose: string, destroyed = false) => {
    const { stream } = (await context.respond(`/kids/N/inspector?for=${purpose}`)) as StreamResponse
    let text = ''
    const response = Object.assign(new EventEmitter(), {
      destroyed,
      writeHead: () => Object.assign(response, { headersSent: true }),
      write: (line: string) => (text += line),
      end: () => (text += 'end'),
    })
    const streamed = Promise.resolve(stream(response as unknown as ServerResponse))
    const result = streamed.then(() => text, describeRefusal)
    await nextTurn()
    const pausedWhileOpen = context.server.dispatched.length > 0
    t.notMatch(text, 'end', 'the response lasts as long as the session')
    response.emit('close')
    return [await result, pausedWhileOpen]
  }
  t.strictSame(await open('heap', true), ['', false])
  t.strictSame(await open('profile'), ['{"address":"a"}\nend', false])
  t.strictSame(await open('heap'), ['{"address":"a"}\nend', true])
  const pauses = [true, false].map((on) => ({ type: 'inspected', kid: 1, on }))
  t.strictSame(context.server.dispatched, pauses)
  t.equal(inspection.expectedClients, 2)
  inspection.opens = false
  t.match((await open('record'))[0], /^409 .* did not open: it is not running JavaScript/)
  inspection.whyClosed = 'it is forbidden'
  t.match((await open('record'))[0], /^409 .* did not open: it is forbidden/)
})
