/** Programs that fork, as their operator meets them: with the command, and real clients. */

import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { hasFacility } from '../../../src/system/facilities.js'
import { fetchBody, fetchJson, sendRequest } from '../../support/clients/http.js'
import { Client } from '../../support/clients/tcp.js'
import { isAlive, readProcStat, waitUntil } from '../../support/harness/processes.js'
import { freePorts } from '../../support/harness/run.js'
import { unexpectedWarnings } from '../../support/harness/unexpected-warnings.js'
import { ForkingServer, type ResponderIdentity } from './units.js'

const anyPort = ['--listen', '127.0.0.1:0']
const ofRelease = (name: string) => (identity: ResponderIdentity) => identity.release === name
const parentOf = (pid: number) => readProcStat(pid)?.parent as number
const untilGone = (...pids: number[]) => waitUntil(() => !pids.some(isAlive), `${pids} to end`)

test('node:cluster app: reloads between forking and non-forking releases lose no request', async (t) => {
  const port = await freePorts(2)
  const plan = { port, workers: ['asks', 'asks', 'job'] } as const
  const server = await ForkingServer.ready(t, plan, ['--kids', '3'])
  await server.startTraffic()
  t.match(await server.meet(2), [
    { id: 1, instance: '0' },
    { id: 2, instance: '1' },
  ])
  t.match(await server.reload({ release: 'two' }), /^reloaded/)
  t.match(await server.meet(2, ofRelease('two')), [{ id: 1 }, { id: 2 }], 'ids start at 1 again')
  t.match(await server.reload({ release: 'pool', workers: [] }), /^reloaded/)
  const kids = await server.meet(3, ofRelease('pool'))
  t.same(
    kids.map(({ pid }) => parentOf(pid)),
    Array(3).fill(server.run.pid),
    'a pool of 3 kids',
  )
  t.match(await server.reload({ release: 'three' }), /^reloaded/)
  await untilGone(...kids.map(({ pid }) => pid))
  await server.meet(2, ofRelease('three'))
  await server.stopTraffic()
  t.equal(server.run.lines(/^the app forks 3 workers .* clusterPrimary/).length, 3)
  await server.run.stop(t)
  t.strictSame(unexpectedWarnings(server.run.log), [])
})

test('node:cluster app: a worker crash at startup fails the reload, even if the primary listens', async (t) => {
  const port = await freePorts(2)
  const plan = { port, primaryPort: port + 1, reforks: true, handlesSigterm: true }
  const server = await ForkingServer.ready(t, plan, ['--kids', '4'])
  await server.run.logged(/^kids is 4, but the app forks 2 workers/)
  await server.startTraffic()
  await server.startTraffic(port + 1)
  t.match(
    await server.reload({ release: 'bad', workers: ['web', 'broken'] }),
    /^reload failed: Error: a broken worker.*generation 1 keeps serving/,
  )
  t.equal((await server.ask()).release, 'one')
  t.same(server.run.lines(/^one: the primary got SIGTERM/), [])
  t.match(await server.reload({ release: 'two' }), /^reloaded/)
  await server.run.logged(/^one: the primary got SIGTERM/)
  t.match(await fetchJson(port + 1, '/'), { release: 'two' }, 'the port of the primary')
  await server.stopTraffic()
  await server.run.stop(t)
})

test('node:cluster app: --check fails if a worker crashes, and passes if one never listens', async (t) => {
  const badServer = new ForkingServer(t, { workers: ['broken'], stays: true }, [
    '--check',
    ...anyPort,
  ])
  t.equal(await badServer.run.end(t), 3)
  t.match(badServer.run.stderr, /no kid can start: Error: a broken worker/)
  const goodServer = new ForkingServer(t, { workers: ['web', 'job'] }, ['--check', ...anyPort])
  t.equal(await goodServer.run.end(t), 0, goodServer.run.stderr)
})

for (const exclusive of [false, true]) {
  test(`node:cluster app: the primary gets SIGTERM after its workers drain (exclusive: ${exclusive})`, async (t) => {
    const plan = { workers: ['web'], handlesSigterm: true, exclusive } as const
    const server = await ForkingServer.ready(t, plan, anyPort)
    const { pid } = await server.ask()
    const heldRequest = server.ask('/hold')
    await server.run.logged(/^one: holds a request/)
    t.match(await server.reload({ release: 'two' }), /^reloaded/)
    await server.meet(1, ofRelease('two'))
    t.same(server.run.lines(/got SIGTERM/), [])
    process.kill(pid, 'SIGUSR2')
    t.match(await heldRequest, { release: 'one' })
    await server.run.logged(/^one: the primary got SIGTERM/)
    await untilGone(pid)
    await server.run.stop(t)
    if (exclusive) t.same(server.run.lines(/a worker listens/), [], 'no event, as under node')
  })
}

test('node:cluster app: a stop leaves no process, even if the primary forks again on every exit', async (t) => {
  const server = await ForkingServer.ready(
    t,
    { reforks: true, workersHandleSigterm: true },
    anyPort,
  )
  await server.run.stop(t)
  t.ok(server.run.lines(/^one: a worker got SIGTERM/).length >= 2, 'the handlers of workers ran')
  t.strictSame(unexpectedWarnings(server.run.log), [])
})

test('node:cluster app: the primary replaces a crashed worker, and its own crash refuses no client', async (t) => {
  const port = await freePorts()
  const server = await ForkingServer.ready(t, { port, workers: ['web'], reforks: true })
  const first = await server.ask()
  const primary = parentOf(first.pid)
  await sendRequest(port, '/exit')
  const second = await server.ask()
  t.match(second, { id: 2, instance: '0' })
  t.equal(parentOf(second.pid), primary)
  process.kill(primary, 'SIGKILL')
  await untilGone(second.pid)
  t.match(await server.ask(), { id: 1 })
  await server.run.stop(t)
})

test('node:cluster app: is replaced as a whole if the primary does not replace a crashed worker', async (t) => {
  const port = await freePorts()
  const server = await ForkingServer.ready(t, { port, workers: ['web'], stays: true })
  const primary = parentOf((await server.ask()).pid)
  await sendRequest(port, '/exit')
  t.not(parentOf((await server.ask()).pid), primary, 'the client has waited for the next unit')
  await server.run.logged(/^kid 1 leaves: a worker has crashed, and the app has not forked/)
  await untilGone(primary)
  await server.run.stop(t)
})

test("node:cluster app: a primary that hangs is replaced without losing its workers' requests", async (t) => {
  const server = await ForkingServer.ready(t, {}, [...anyPort, '--hang-timeout', '3s'])
  await server.startTraffic()
  const primary = parentOf((await server.ask('/block-primary')).pid)
  // An idle kid is pinged only every 10 s, unless somebody asks how it is.
  await server.ctl('kids')
  await waitUntil(() => !isAlive(primary), 'the primary to be killed', 60_000)
  await server.stopTraffic()
  await server.run.logged(/^killed kid 1: hangs/)
  await server.run.stop(t)
})

test('node:cluster app: the access log, the PROXY protocol, metrics and ctl work for its workers', async (t) => {
  const flags = [...anyPort, '--access-log', 'access.log', '--proxy-protocol', 'required']
  const server = await ForkingServer.ready(t, { reforks: true }, flags)
  const get = (path: string) => {
    const header = 'PROXY TCP4 192.0.2.7 192.0.2.1 4000 80\r\n'
    return new Client(server.run.address(), { send: `${header}GET ${path} HTTP/1.0\r\n\r\n` })
  }
  const { text } = await get('/first').outcome
  const { pid, from }: ResponderIdentity = JSON.parse(text.slice(text.indexOf('{')))
  t.equal(from, '192.0.2.7')
  const accessLog = () => readFileSync(server.deploy.path('access.log'), 'utf8')
  await waitUntil(() => /^192\.0\.2\.7 .*GET \/first/.test(accessLog()), 'the access log')
  const metrics = () => fetchBody(server.deploy.path('control'), '/metrics')
  const counterPattern = /^preforkd_http_requests_total\{code="2xx"\} 1$/m
  await waitUntil(async () => counterPattern.test(await metrics()), 'the request to be counted')
  t.match(await server.ctl('kids'), new RegExp(`^ +[23] +${pid} `, 'm'))

  if (hasFacility('pidfd')) await server.ctl('heap', '1')
  const spinningRequest = get('/spin')
  const findKid = async () => /^ +([23]) .*GET \/spin/m.exec(await server.ctl('kids'))?.[1]
  await waitUntil(async () => (await findKid()) !== undefined, 'a worker to spin')
  const kid = await findKid()
  const expectedStack = hasFacility('pidfd') ? /spinForever/ : /pidfd_open is unavailable/
  t.match(await server.ctl('stack', String(kid)), expectedStack)
  await server.ctl('kill', String(kid))
  await spinningRequest.outcome
  await server.run.logged(new RegExp(`^kid ${kid} died: 1 connection lost`))
  await server.run.stop(t)
  t.same(server.run.lines(/Debugger/), [], 'the inspector of the primary has opened no other')
})

test('node:cluster app: recycling one worker replaces all its processes without losing a request', async (t) => {
  const server = await ForkingServer.ready(t, {}, anyPort)
  await server.startTraffic()
  const primary = parentOf((await server.ask()).pid)
  await server.ctl('recycle', '2')
  await server.run.logged(/^kid 1 leaves: asked \(its worker kid 2\)/)
  await untilGone(primary)
  await server.stopTraffic()
  await server.run.stop(t)
})

test("node:cluster app: with waitReady, it is up only when its worker has sent 'ready'", async (t) => {
  const flags = [...anyPort, '--wait-ready', 'on']
  const server = new ForkingServer(t, { workers: ['warms'] }, flags)
  const warmUp = async (release: string) => {
    const { msg } = await server.run.logged(new RegExp(`^${release}: warms up`))
    return () => process.kill(Number(msg.split(' ').at(-1)), 'SIGUSR2')
  }
  ;(await warmUp('one'))()
  await server.run.ready()
  const reloaded = server.reload({ release: 'two' })
  const sendReady = await warmUp('two')
  for (let i = 0; i < 50; i++) t.equal((await server.ask()).release, 'one')
  sendReady()
  t.match(await reloaded, /^reloaded/)
  t.equal((await server.ask()).release, 'two')
  await server.run.stop(t)
})

test('node:cluster app: a late first fork drains the other kids, and the primary keeps its port', async (t) => {
  const port = await freePorts()
  const plan = { port, primaryPort: port, forksAtSignal: true, workers: ['job'] } as const
  const server = await ForkingServer.ready(t, plan, ['--kids', '2'])
  const [primary, other] = (await server.meet(2)) as [ResponderIdentity, ResponderIdentity]
  await server.startTraffic()
  process.kill(primary.pid, 'SIGUSR2')
  await server.run.logged(/^kid 2 leaves: the app forks/)
  await untilGone(other.pid)
  t.equal((await server.ask()).pid, primary.pid)
  await server.stopTraffic()
  await server.run.stop(t)
})

for (const step of ['0', 'all']) {
  test(`node:cluster app: with reloadStep ${step}, it is replaced without losing a request`, async (t) => {
    const server = await ForkingServer.ready(t, {}, [...anyPort, '--reload-step', step])
    const oldResponders = await server.meet(2)
    await server.startTraffic()
    t.match(await server.reload({ release: 'two' }), /^reloaded/)
    await server.meet(2, ofRelease('two'))
    if (step === '0')
      t.same(
        oldResponders.filter(({ pid }) => isAlive(pid)),
        [],
        'the old unit ended first',
      )
    await server.stopTraffic()
    await server.run.stop(t)
  })
}

test("node:cluster app: with listen 'off', its job workers start and reload", async (t) => {
  const server = await ForkingServer.ready(t, { workers: ['job'] }, ['--listen', 'off'])
  t.match(await server.reload({ release: 'two' }), /^reloaded/)
  await server.run.stop(t)
  t.strictSame(unexpectedWarnings(server.run.log), [])
})

test('node:cluster app: its workers do not outlive a parent that is killed', async (t) => {
  const server = await ForkingServer.ready(t, { workers: ['web', 'job'] }, anyPort)
  server.run.signal('SIGKILL')
  t.equal(await server.run.end(t), 'SIGKILL')
})

test('node:cluster app: a worker that survives a signal keeps its instance number, and can crash', async (t) => {
  const server = await ForkingServer.ready(t, { workers: ['web'] }, anyPort)
  const { pid } = await server.ask('/signal-and-fork')
  t.same(
    (await server.meet(2)).map(({ instance }) => instance),
    ['0', '1'],
  )
  process.kill(pid, 'SIGKILL')
  await server.run.logged(/^kid 2 ended by SIGKILL/)
  await server.run.stop(t)
})

test("node:cluster app: a primary that forks on 'listening' forks once, although its port reopens", async (t) => {
  const primaryPort = await freePorts()
  const plan = { primaryPort, forksWhenListening: true, workers: ['web'] } as const
  const server = await ForkingServer.ready(t, plan, anyPort)
  t.match((await server.run.logged(/^the app forks/)).msg, /^the app forks 1 worker /)
  await server.run.logged(/also listens on port .* only if the port or path matches exactly/)
  await server.run.stop(t)
})
