/** The warning about a program that is slow to start. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { performance } from 'node:perf_hooks'
import type { Readable } from 'node:stream'
import { type Test, test } from 'tap'
import {
  listenAdviceDelayMs,
  warnAboutSlowStarts,
} from '../../../../../../src/features/serving/apps/parent/slow-starts.js'
import { parseOptions } from '../../../../../../src/options/parse.js'
import { listenOffHint, slowStartMs } from '../../../../../../src/parent/server/startup-exits.js'
import { withTimeout } from '../../../../../support/harness/processes.js'
import { listenAt } from '../../../../core/listen-at.js'
import { SimulatedServer } from '../simulated-server.js'

const rules = {
  hasClients: true,
  awaitsReadyMessage: false,
  isTrialRun: false,
  oldParentWorkerCount: 0,
}
const fork = (server: SimulatedServer) =>
  server.dispatch({ type: 'fork', kid: 1, index: 0, listeners: [], rules })

/** Runs two ticks at `ageMs` after the spawn of the first kid, and returns the warnings. */
function warningsAfter(t: Test, server: SimulatedServer, ageMs = listenAdviceDelayMs): string[] {
  const feature = warnAboutSlowStarts(server.view, () => undefined)
  const clock = t.capture(performance, 'now', () => server.now + ageMs)
  for (const _ of [1, 2]) feature.onTick?.()
  clock.restore()
  return server.logged
}

const cases: [
  options: object,
  prepare: (server: SimulatedServer) => unknown,
  reason: string,
  hasHint: boolean,
][] = [
  [{}, () => {}, 'its app has not called listen()', true],
  [{ listen: 'off' }, () => {}, 'its app has not finished loading', false],
  [
    { waitReady: 'on' },
    () => {},
    "its app has not called listen() and process.send('ready')",
    true,
  ],
  [
    { waitReady: 'on' },
    (server) => listenAt(server, 1, [0]),
    "its app has not called process.send('ready')",
    false,
  ],
  [
    {},
    (server) => [fork(server), server.bringUp(1)],
    'the workers that it has forked do not all listen',
    true,
  ],
]

for (const [options, prepare, reason, hasHint] of cases) {
  test(`slow start: is logged once if ${reason}`, async (t) => {
    const server = new SimulatedServer(options)
    prepare(server)
    const text = `kid 1 is not up yet, because ${reason}`
    const hint = `still waiting for kid 1 to listen: ${listenOffHint}`
    const readyHint = reason.includes('called process.send')
      ? '; with waitReady, an app cannot request its own pages before it is ready'
      : ''
    const line = `${text}: waiting for the app to start${readyHint}`
    t.strictSame(warningsAfter(t, server), hasHint ? [`${line}; ${listenOffHint}`, hint] : [line])
    t.strictSame(
      server.reported,
      server.logged.map((message) => ['slowStart', { kid: 1, message }]),
    )
  })
}

test('slow start: is not logged too early, for a kid that is ready, or for a handler', async (t) => {
  t.strictSame(warningsAfter(t, new SimulatedServer(), slowStartMs - 1), [])
  t.strictSame(warningsAfter(t, new SimulatedServer().bringUp(1, 2, 3)), [])
  const switching = new SimulatedServer({}, { startKids: 1, reloadStep: 'all' }).bringUp(1)
  t.strictSame(warningsAfter(t, switching.bringUp(switching.reload())), [])
  const handler = new SimulatedServer()
  handler.options = parseOptions({ handler: 'h.js' })
  t.strictSame(warningsAfter(t, handler), [])
})

test('slow start: lists the ports that only the kid has open', async (t) => {
  const program = `
    const tcp = net.createServer().listen(0, '127.0.0.1', () => {
      const udp = dgram.createSocket('udp4').bind(0, '127.0.0.1', () => {
        console.log(tcp.address().port + ' ' + udp.address().port)
      })
    })`
  const shared = createServer().listen(0, '127.0.0.1')
  await once(shared, 'listening')
  const sharedFd = Reflect.get(shared, '_handle').fd
  const child = spawn(process.execPath, ['-e', program], {
    stdio: ['ignore', 'pipe', 'ignore', sharedFd],
  })
  const exited = once(child, 'exit')
  t.teardown(async () => {
    shared.close()
    child.kill('SIGKILL')
    await exited
  })
  const [line] = await withTimeout(once(child.stdout as Readable, 'data'), 'the ports')
  const [tcpPort, udpPort] = String(line).trim().split(' ')
  const server = new SimulatedServer()
  server.parent.pidOf = () => child.pid
  t.match(
    warningsAfter(t, server)[0],
    `; it has opened 127.0.0.1:${tcpPort}, 127.0.0.1:${udpPort} (UDP) by native code`,
  )
})

test('slow start: no advice to set listen off if other kids listen', async (t) => {
  const warning = (kid: number) =>
    `kid ${kid} is not up yet, because its app has not called listen(): waiting for the app to start`
  t.strictSame(warningsAfter(t, new SimulatedServer().bringUp(1)), [warning(2), warning(3)])
  const newParent = new SimulatedServer()
  newParent.listeners.push({} as never)
  t.strictSame(warningsAfter(t, newParent), [warning(1)])
})

test('slow start: the first minute has only one warning', async (t) => {
  for (const ageMs of [slowStartMs, listenAdviceDelayMs - 1]) {
    t.match(warningsAfter(t, new SimulatedServer(), ageMs).join('\n'), /^kid 1 is not up yet.*$/)
  }
})
