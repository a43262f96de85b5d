/**
 * The admin interface of an in-process server: what it reports, which clients it admits, and the
 * commands that it runs.
 */

import { existsSync, readFileSync, statSync } from 'node:fs'
import { connect } from 'node:net'
import { test } from 'tap'
import { adminPort, ask, pollUntil, Subscription } from '../../support/clients/admin.js'
import { Client } from '../../support/clients/tcp.js'
import { listOpenFds, waitUntil, withTimeout } from '../../support/harness/processes.js'
import {
  handlerOptions,
  socketPath,
  type TestServer,
  withServer,
} from '../../support/harness/test-server.js'
import { hasPromtool, promtoolProblems } from './promtool.js'

/** Returns the server's reply to an agent-check. */
async function readAgentCheck(testServer: TestServer): Promise<string> {
  return (await new Client(await adminPort(testServer, 'agent')).outcome).text
}

let controlPath = ''
let metricsText = ''

withServer(
  "admin: reports the server's state and runs its commands",
  (t) => {
    controlPath = `${socketPath(t)}.control`
    return {
      ...handlerOptions('holds'),
      control: controlPath,
      status: '127.0.0.1:0',
      agent: '127.0.0.1:0',
      statusHosts: 'known.example',
      kids: 2,
      slots: 2,
      name: 'shown',
      logs: [/^killed kid \d: asked/, /^kid \d died: 1 connection lost/],
    }
  },
  async (t, served) => {
    const status = await adminPort(served, 'status')
    const client = served.client()
    const pid = Number(await client.answered)

    t.equal(statSync(controlPath).mode & 0o777, 0o600, "only the server's user may connect")
    const { json: fullStatus } = await ask(controlPath, '/status')
    t.match(fullStatus, {
      name: 'shown',
      pid: process.pid,
      phase: 'running',
      generation: 1,
    })
    t.strictSame(fullStatus.reloads, [])
    t.equal(fullStatus.counters.accepted, 1)
    t.match(fullStatus.options, [{ name: 'protocol' }].slice(1))
    t.match(
      fullStatus.options.find(({ name }: { name: string }) => name === 'slots'),
      { value: '2' },
    )
    const holder = fullStatus.kids.find((kid: { pid: number }) => kid.pid === pid)
    t.match(holder, { held: 1, slots: 2, state: 'idle', label: /^holds \d+$/ })
    t.ok(
      holder.oldest > fullStatus.startedAt && holder.oldest <= fullStatus.now,
      'the age of its oldest connection is reported',
    )
    const { json: kid } = await ask(controlPath, `/kids/${holder.number}`)
    t.match(kid.connections, [{ count: 1, label: holder.label, since: Number }])
    t.match(kid.connections[0].clients, [/^127\.0\.0\.1:\d+$/], "the client's address is reported")
    const samples = await pollUntil(controlPath, '/samples', (json) => json.length > 0)
    t.match(samples[0], { accepted: Number, waiting: Number, states: { idle: Number } })

    t.comment('Prometheus, PHP-FPM and Apache formats')
    const { text: page, headers: metricsHeaders } = await ask(controlPath, '/metrics')
    t.match(metricsHeaders['content-type'], /^text\/plain; version=0\.0\.4/)
    metricsText = page
    const metric = (name: string) =>
      Number(
        page
          .split('\n')
          .find((line) => line.startsWith(`${name} `))
          ?.split(' ')[1],
      )
    const { counters } = served.server.status()
    t.equal(metric('preforkd_connections_accepted_total'), counters.accepted)
    t.equal(metric('preforkd_connections'), counters.held)
    t.equal(metric('preforkd_orders_total'), counters.orders)
    t.equal(metric('preforkd_order_answer_seconds_count'), counters.orders)
    t.equal(metric('preforkd_kid_start_seconds_count'), 2)
    t.equal(metric('preforkd_kids{state="idle"}'), 2)
    const { json: fpm, text: fpmText } = await ask(controlPath, '/fpm?json&full')
    t.match(fpmText, /"last request cpu":\d+\.\d\d,/)
    t.match(fpm, { pool: 'shown', 'process manager': 'static', 'accepted conn': 1 })
    t.equal(fpm['idle processes'] + fpm['active processes'], fpm['total processes'])
    t.match(fpm.processes, [{ state: 'Idle', 'request uri': String }, { pid: Number }])
    t.match((await ask(status, '/fpm')).text, /^pool: {17}shown\n.*\naccepted conn: {8}1\n/s)
    t.match(
      (await ask(controlPath, '/fpm?full')).text,
      /\nstate: {16}Idle\n.*\nrequest URI: {10}\S.*\nlast request cpu: {5}\d+\.\d\d\n/s,
    )
    t.match((await ask(status, '/server-status?auto')).text, /\nIdleWorkers: 2\nScoreboard: __\n$/)
    for (const path of ['/healthz', '/readyz']) t.equal((await ask(status, path)).status, 200)
    // The weight dips for a moment if an update happened to find the client in the backlog.
    await waitUntil(
      async () => (await readAgentCheck(served)) === 'up ready 100%\n',
      'the full weight in the agent-check',
    )

    t.comment('what untrusted clients may read')
    const { json: publicStatus, headers } = await ask(status, '/status')
    t.notMatch(JSON.stringify(publicStatus), /holds \d|"pid"|127\.0\.0\.1|options/)
    t.equal(publicStatus.kids.length, 2)
    t.notOk(Object.keys(headers).some((name) => name.startsWith('access-control')))
    for (const host of [
      '127.0.0.1:9000',
      '[::1]',
      'localhost:1',
      'known.example',
      'Known.Example:80',
    ]) {
      t.equal((await ask(status, '/kids', { headers: { Host: host } })).status, 200, host)
    }
    for (const host of ['evil.example', 'localhost.evil.example', '127.0.0.1.evil.example']) {
      t.equal((await ask(status, '/kids', { headers: { Host: host } })).status, 421, host)
    }
    t.equal((await ask(status, '/options')).status, 403)
    t.equal((await ask(status, '/stop', { method: 'POST' })).status, 404)

    t.comment('invalid requests')
    for (const [path, method, code, error] of [
      ['/nothing', 'GET', 404, /there is no \/nothing/],
      ['/../stop', 'POST', 404, /there is no \/\.\.\/stop/],
      ['//stop', 'POST', 404, /there is no \/\/stop/],
      ['/kids/99', 'GET', 404, /there is no kid 99/],
      ['/kids/99/kill', 'POST', 404, /there is no kid 99/],
      ['/stop', 'GET', 405, /requires method POST/],
      ['/resize', 'POST', 400, /by must be 1 or \+1 or -1/],
      ['/resize?by=7', 'POST', 400, /not "7"/],
      ['/resume', 'POST', 409, /not parked, but running/],
      ['/upgrade', 'POST', 409, /only a service/],
      ['/kids/1/signal?name=KILL', 'POST', 400, /name must be HUP/],
      ['/log-level?level=loud', 'POST', 400, /level must be/],
      ['/shed?listener=9', 'POST', 404, /no listener 9/],
      ['/events?kind=nonsense', 'GET', 400, /unknown event kind nonsense/],
    ] as const) {
      const { status: got, json } = await ask(controlPath, path, { method })
      t.match([got, json.error], [code, error], path)
    }
    const origin = { method: 'POST', headers: { origin: 'http://evil.example' } } as const
    t.equal(
      (await ask(controlPath, '/stop', origin)).status,
      403,
      'a cross-origin request is rejected',
    )
    const body = 'x'.repeat(1_000_000)
    t.equal(
      (await ask(controlPath, '/park', { method: 'POST', body }).catch(() => ({ status: 413 })))
        .status,
      413,
    )

    t.comment('events, and a requested kill')
    // The client's connection dies with its kid.
    const killedKid = holder.number
    const recycledKid = 3 - killedKid
    const events = new Subscription(controlPath)
    const filteredSubscription = new Subscription(
      controlPath,
      `/events?kind=done,gone&kid=${killedKid}`,
    )
    await waitUntil(() => Boolean(events.type && filteredSubscription.type), 'the subscriptions')
    t.equal((await ask(controlPath, `/kids/${killedKid}/kill`, { method: 'POST' })).status, 200)
    // The replacement may be up before the killed kid is reaped, but never before the kill.
    const { id, ...kill } = await events.event('kill')
    t.match(kill, { kid: killedKid, reason: 'asked' })
    await events.event('gone')
    t.equal(events.type, 'text/event-stream', 'browsers require this content type')
    t.match(await events.event('idle'), { kid: 3 })
    await filteredSubscription.event('gone')
    t.ok(
      filteredSubscription.received.every(({ kid, kind }) => kid === killedKid && kind === 'gone'),
    )
    await events.close()
    await filteredSubscription.close()
    const resumedSubscription = new Subscription(controlPath, '/events', {
      headers: { 'last-event-id': String(id) },
    })
    t.match(
      await resumedSubscription.event('idle'),
      { kid: 3 },
      'a client that reconnects misses nothing',
    )
    t.ok(resumedSubscription.received.every((event) => event.id > id))
    const untrustedSubscription = new Subscription(status, '/events?after=0')
    t.notMatch(await untrustedSubscription.event('spawn'), { pid: Number })
    await untrustedSubscription.close()
    t.ok(await served.logged(/^admin command: \/kids\/\d\/kill, by process \d+ of user \d+$/))

    t.comment('control routes')
    t.match((await ask(controlPath, '/resize?by=+1', { method: 'POST' })).json, { maxKids: 3 })
    await served.until(() => served.server.status().kids.length === 3, 'a third kid')
    t.equal(
      (await ask(controlPath, `/kids/${recycledKid}/recycle`, { method: 'POST' })).status,
      200,
    )
    await served.event('gone', ({ kid }) => kid === recycledKid)
    t.equal((await ask(controlPath, '/reload', { method: 'POST' })).status, 200)
    t.match((await ask(controlPath, '/status')).json, { generation: 2, reloads: [{ ok: true }] })
    t.equal((await ask(controlPath, '/park', { method: 'POST' })).status, 200)
    t.equal((await ask(controlPath, '/status')).json.phase, 'parked')
    t.match(await ask(status, '/readyz'), { status: 503, text: 'the server is parked\n' })
    t.equal(await readAgentCheck(served), 'maint\n')
    t.equal((await ask(controlPath, '/resume', { method: 'POST' })).status, 200)
    t.equal((await ask(controlPath, '/log-level?level=debug', { method: 'POST' })).status, 200)
    const inode = readFileSync('/proc/net/unix', 'utf8')
      .split('\n')
      .find((line) => line.endsWith(` ${controlPath}`))
      ?.split(/ +/)[6]
    const hasControlSocket = (pid: number | 'self') =>
      listOpenFds(pid).some((each) => each.endsWith(`socket:[${inode}]`))
    t.ok(hasControlSocket('self'))
    t.strictSame(served.livePids.filter(hasControlSocket), [], 'no kid has the control socket')

    t.comment('many clients, and bad ones')
    const responses = Array.from({ length: 100 }, () => ask(controlPath, '/kids').catch(String))
    const unansweredRequests = (await Promise.all(responses)).filter(
      (each) => typeof each === 'string',
    )
    t.strictSame(unansweredRequests, [], 'all of 100 concurrent requests get a response')
    const streams = Array.from({ length: 16 }, () => connect(controlPath).on('error', () => {}))
    for (const socket of streams) socket.write('GET /events HTTP/1.1\r\nHost: localhost\r\n\r\n')
    const heads = streams.map((socket) => new Promise((resolve) => socket.once('data', resolve)))
    await withTimeout(Promise.all(heads), 'the event streams')
    t.equal((await ask(controlPath, '/healthz')).status, 200, 'beside 16 open status pages')
    for (const socket of streams) socket.destroy()
    const idleSockets = Array.from({ length: 100 }, () =>
      connect(controlPath).on('error', () => {}),
    )
    t.equal(
      (await ask(controlPath, '/kids')).status,
      200,
      'a request succeeds among 100 idle clients',
    )
    const garbageSocket = connect(controlPath).on('error', () => {})
    garbageSocket.end('\0\xff garbage\n'.repeat(1_000))
    await withTimeout(
      new Promise((resolve) => garbageSocket.resume().once('close', resolve)),
      'an end',
    )
    t.equal((await ask(controlPath, '/kids')).status, 200, 'after garbage')
    const { clients } = await pollUntil(controlPath, '/status', (json) => json.clients.dropped > 0)
    t.ok(clients.dropped >= 84, 'idle clients were dropped to make room')
    for (const socket of idleSockets) socket.destroy()

    t.comment('/stop responds before the server exits')
    const { status: stopped, headers: last } = await ask(controlPath, '/stop', { method: 'POST' })
    t.match([stopped, last.connection], [200, 'close'])
    await resumedSubscription.ended
    t.match(resumedSubscription.received.at(-1), { kind: 'stop' })
    await served.server.closed
    t.notOk(existsSync(controlPath), 'the control socket is removed')
  },
)

withServer(
  'admin: a kid with too many clients for one response lists the first 512',
  (t) => ({ ...handlerOptions('holds'), kids: 1, slots: 600, control: socketPath(t) }),
  async (t, served) => {
    const clients = Array.from({ length: 513 }, () => served.client())
    await Promise.all(clients.map(({ answered }) => answered))
    const { json } = await ask(served.server.options.control as string, '/kids/1')
    t.equal(json.connections.flatMap((each: { clients: string[] }) => each.clients).length, 512)
  },
)

void test('admin: promtool accepts /metrics', {
  skip: hasPromtool ? false : 'needs promtool',
}, async (t) => {
  t.equal(promtoolProblems(metricsText), '')
  t.match(promtoolProblems(metricsText.replaceAll('preforkd_orders_total', 'Orders')), /Orders/)
})
