/** How the parent connects to, and watches, the workers that a primary forks. */

import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { linkSync, statSync, symlinkSync } from 'node:fs'
import { mock } from 'node:test'
import { type Test, test } from 'tap'
import { UnitRegistry } from '../../../../../../src/features/serving/apps/unit/parent/units.js'
import { WorkerLauncher } from '../../../../../../src/features/serving/apps/unit/parent/worker-launcher.js'
import {
  killProcessGroup,
  WorkerProcess,
} from '../../../../../../src/features/serving/apps/unit/parent/worker-process.js'
import {
  socketNameOf,
  socketPathOf,
} from '../../../../../../src/features/serving/apps/unit/protocol.js'
import {
  acceptFromProcess,
  assertNoOtherClient,
  connectToFile,
  connectToName,
  listenAtFile,
  listenAtName,
} from '../../../../../../src/features/serving/apps/unit/system/worker-sockets.js'
import type { KidExit, LaunchEvents } from '../../../../../../src/parent/kids/kid-process.js'
import type { KidResource } from '../../../../../../src/parent/kids/spawn/kid-resource.js'
import { binding } from '../../../../../../src/system/binding.js'
import {
  close,
  isNonBlocking,
  openPipe,
  setNonBlocking,
} from '../../../../../../src/system/descriptors.js'
import { negatedErrno } from '../../../../../../src/system/errno.js'
import { hasFacility } from '../../../../../../src/system/facilities.js'
import { tryUnlink } from '../../../../../../src/system/files/unlink.js'
import { listOpenFds, waitUntil } from '../../../../../support/harness/processes.js'
import { replaceProperties } from '../../../../../support/harness/replace.js'
import { connectKid } from '../pipe-client.js'
import { SimulatedServer } from '../simulated-server.js'

const orphanExit = { code: null, signal: null, wasRequested: true }
const needsPidfd = { skip: !hasFacility('pidfd') && 'needs pidfds' }
const needsCredentials = { skip: !hasFacility('peerCredentials') && 'needs SO_PEERCRED' }

/** The test's process plays the primary, and `cat` a worker. */
function spawnWorker(t: Test) {
  const child = spawn('cat', { stdio: ['pipe', 'ignore', 'ignore'] })
  const exited = once(child, 'exit')
  t.teardown(async () => {
    child.kill('SIGKILL')
    await exited
  })
  return { child, pid: child.pid as number, exited }
}

function recordLaunch() {
  const reports: (number | KidExit)[] = []
  const record = (report: number | KidExit) => void reports.push(report)
  return { reports, events: { onSpawned: record, onExit: record } as unknown as LaunchEvents }
}

function listenAsPrimary(t: Test) {
  const socket = randomUUID()
  const name = socketNameOf(socket)
  const listener = listenAtName(name) as number
  t.teardown(() => close(listener))
  return { socket, name, listener }
}

test(
  "worker rendezvous socket: both ends verify the peer's pid, and leak no descriptor",
  needsCredentials,
  async (t) => {
    const { name, listener } = listenAsPrimary(t)
    const fdCount = listOpenFds().length
    const otherPid = process.pid + 1
    t.throws(() => listenAtName(name), { code: 'EADDRINUSE' })
    t.throws(() => connectToName(socketNameOf(randomUUID()), process.pid), { code: 'ECONNREFUSED' })
    t.throws(() => connectToName(name, otherPid), { code: 'EACCES' })
    t.doesNotThrow(() => assertNoOtherClient(listener), 'checked peers need not be counted')
    t.throws(() => acceptFromProcess(listener, otherPid), { code: 'EAGAIN' })
    for (const fd of [connectToName(name, process.pid), acceptFromProcess(listener, process.pid)])
      close(fd)
    t.equal(listOpenFds().length, fdCount)
  },
)

test("WorkerLauncher: the launch plan lists the worker's pipes in the order they were opened", async (t) => {
  const { socket } = listenAsPrimary(t)
  const request = { type: 'fork', socket, firstFd: 4, index: 0, listeners: [] } as const
  const launcher = new WorkerLauncher(request, process.pid, {} as never)
  const [up, down] = [launcher.open('readFd'), launcher.open('writeFd')]
  t.teardown(() => [up, down].flatMap(Object.values).forEach(close))
  t.strictSame([up.readFd, down.writeFd].map(isNonBlocking), [true, true])
  setNonBlocking(down.readFd, true)
  const part: KidResource = {
    nodeFlags: ['--a'],
    env: (toKidFd) => ({ FD: `${toKidFd(down.readFd)}` }),
  }
  const spec = new SimulatedServer().specOf(1)
  const worker = launcher.launch(spec, [part, {}], recordLaunch().events)
  t.equal(launcher.process, worker)
  t.hasStrict(launcher.reply.plan, { kid: 1, env: { FD: '5' }, inspectorFlags: ['--a'] })
  t.strictSame(launcher.reply.plan?.pipes, [
    { fd: 4, isNonBlocking: false, usesFile: false },
    { fd: 5, isNonBlocking: true, usesFile: false },
  ])
  t.equal(launcher.reply.plan?.programFd, undefined)
  launcher.launch({ ...spec, files: [0, 0, 0] as never }, [], recordLaunch().events)
  t.equal(launcher.reply.plan?.programFd, 6, "the kid's files follow the pipes")
})

test(
  'WorkerLauncher: a fork succeeds through the socket file if the abstract socket is flooded',
  needsCredentials,
  async (t) => {
    const { socket, name } = listenAsPrimary(t)
    const path = socketPathOf(socket)
    const listener = listenAtFile(path) as number
    t.teardown(() => tryUnlink(path))
    t.equal(statSync(path).mode & 0o777, 0o600, 'other users cannot connect to the file')
    const flood = () => {
      for (let i = 0; i < 1_000; i++) close(connectToName(name, process.pid))
    }
    t.throws(flood, { code: 'EAGAIN' })
    const request = { type: 'fork', socket, firstFd: 4, index: 0, listeners: [] } as const
    const launcher = new WorkerLauncher(request, process.pid, {} as never)
    const pipe = launcher.open('readFd')
    launcher.launch(new SimulatedServer().specOf(1), [], recordLaunch().events)
    t.strictSame(launcher.reply.plan?.pipes, [{ fd: 4, isNonBlocking: false, usesFile: true }])
    for (const fd of [acceptFromProcess(listener, process.pid), listener, ...Object.values(pipe)])
      close(fd)
  },
)

test('rendezvous: the parent does not connect through a link to another socket', async (t) => {
  const [path, link] = [socketPathOf(randomUUID()), socketPathOf(randomUUID())]
  const listener = listenAtFile(path) as number
  const fdCount = listOpenFds().length
  t.equal(listenAtFile(path), undefined, 'the path is taken')
  for (const createLink of [symlinkSync, linkSync]) {
    createLink(path, link)
    t.equal(connectToFile(link, process.pid), undefined)
    tryUnlink(link)
  }
  t.throws(() => acceptFromProcess(listener, process.pid), { code: 'EAGAIN' })
  t.equal(listOpenFds().length, fdCount)
  tryUnlink(path)
  close(listener)
})

test('rendezvous: on macOS, the parent connects only to a socket file whose owner listens', async (t) => {
  replaceProperties(t, process, { platform: 'darwin' })
  const [path, link] = [socketPathOf(randomUUID()), socketPathOf(randomUUID())]
  const listener = listenAtFile(path) as number
  t.teardown(() => tryUnlink(path))
  t.equal(listenAtName(socketNameOf(randomUUID())), undefined)
  for (const createLink of [symlinkSync, linkSync]) {
    createLink(path, link)
    t.equal(connectToFile(link, 0), undefined)
    tryUnlink(link)
  }
  for (const fd of [connectToFile(path, 0) as number, acceptFromProcess(listener, 0)]) close(fd)
  assertNoOtherClient(listener)
  replaceProperties(t, binding, { getPeerCredentials: () => [0, statSync(path).uid + 1, 0] })
  t.equal(connectToFile(path, 0), undefined, 'another user listens')
  t.throws(() => assertNoOtherClient(listener), { code: 'EACCES' })
  close(listener)
})

test('WorkerLauncher: a failed connect is returned as an error reply, and leaks no descriptor', async (t) => {
  const request = {
    type: 'fork',
    socket: randomUUID(),
    firstFd: 4,
    index: 0,
    listeners: [],
  } as const
  const launcher = new WorkerLauncher(request, process.pid, {} as never)
  const fdCount = listOpenFds().length
  t.throws(() => launcher.open('readFd'), { code: 'ECONNREFUSED' })
  t.equal(listOpenFds().length, fdCount)
  t.match(launcher.reply.error, /refused/i)
})

test('WorkerProcess: attaches only once, to a child of its primary, and reports its exit once', async (t) => {
  const [{ pid, exited }, stranger] = [spawnWorker(t), spawnWorker(t)]
  const { reports, events } = recordLaunch()
  const worker = new WorkerProcess(events)
  const fdCount = listOpenFds().length
  t.strictSame([worker.signal(0), worker.signalIfHandled(60)], [false, false])
  t.strictSame(
    [worker.attachToPid(pid, stranger.pid), worker.attachToPid(pid, pid)],
    [false, false],
  )
  t.strictSame(
    [worker.attachToPid(pid, process.pid), worker.attachToPid(pid, process.pid)],
    [true, false],
  )
  t.strictSame([worker.pid, worker.signalIfHandled(60)], [pid, false])
  t.strictSame([worker.signal('SIGTERM'), worker.wasKilled], [true, false])
  for (const code of [1, 2]) worker.reportExit({ code, signal: null })
  t.equal(listOpenFds().length, fdCount)
  t.strictSame([worker.signal('SIGKILL'), worker.wasKilled], [false, false])
  t.strictSame(reports, [pid, { code: 1, signal: null }])
  t.strictSame(await exited, [null, 'SIGTERM'])
})

test('WorkerProcess: counts as exited 5 s after SIGKILL if its primary reports no exit', async (t) => {
  const { reports, events } = recordLaunch()
  const worker = new WorkerProcess(events)
  mock.timers.enable({ apis: ['setTimeout'] })
  worker.signal('SIGKILL')
  mock.timers.tick(4_999)
  const earlyCount = reports.length
  mock.timers.tick(1)
  mock.timers.reset()
  t.strictSame([worker.wasKilled, earlyCount], [true, 0])
  t.strictSame(reports, [{ code: null, signal: 'SIGKILL' }])
})

test(
  'WorkerProcess: the exit of a worker without a living primary is detected at once',
  needsPidfd,
  async (t) => {
    const { child, pid } = spawnWorker(t)
    const [early, late, unspawned] = [recordLaunch(), recordLaunch(), recordLaunch()]
    const [earlyOrphan, lateOrphan] = [
      new WorkerProcess(early.events),
      new WorkerProcess(late.events),
    ]
    for (const worker of [lateOrphan, earlyOrphan]) worker.attachToPid(pid, process.pid)
    earlyOrphan.markOrphaned()
    t.strictSame(early.reports, [pid])
    child.stdin.end()
    await waitUntil(() => early.reports.length > 1, 'the exit')
    t.strictSame(early.reports, [pid, orphanExit])
    t.strictSame(late.reports, [pid], 'a living primary reports the exit itself')
    lateOrphan.markOrphaned()
    await waitUntil(() => late.reports.length > 1, 'the exit')
    t.strictSame(late.reports, [pid, orphanExit])
    new WorkerProcess(unspawned.events).markOrphaned()
    t.strictSame(unspawned.reports, [orphanExit])
  },
)

/** A registry whose primary is kid 1. Its workers get the numbers from 2. */
function startUnit(t: Test, options: object = {}, isTrial = false) {
  const server = new SimulatedServer(options, { isBacklogLengthKnown: [true] })
  const registry = new UnitRegistry(server.view, isTrial, () => [])
  const { reports, events } = recordLaunch()
  const workers: WorkerProcess[] = []
  server.onEffect = (effect) => {
    if (effect.type !== 'spawn') return
    const spec = server.specOf(effect.kid)
    workers.push(registry.launcherFor(spec)?.launch(spec, [], events) as WorkerProcess)
  }
  t.teardown(() => workers.forEach((worker) => void worker.reportExit(orphanExit)))
  const partFor = (kid: number) =>
    registry.createKidResource(server.specOf(kid), {} as never, openPipe)
  const connect = (number: number) => {
    const part = partFor(number) as KidResource
    const kid = connectKid(t, part)
    const ask = (request: object) => kid.ask(JSON.stringify(request))
    const fork = () => ask({ type: 'fork', socket: 'a', firstFd: 4, index: 0, listeners: [0, 1] })
    return { ask, fork, settings: part.settings?.(Number) }
  }
  return { server, registry, reports, workers, partFor, connect, primary: connect(1) }
}

test('UnitRegistry: only a cluster primary may fork workers and report on them', async (t) => {
  const { server, registry, primary, connect } = startUnit(t)
  t.equal((await primary.fork()).plan.kid, 2)
  t.strictSame(Reflect.get(server.events.pop() ?? {}, 'listeners'), [0], 'unknown ones are dropped')
  t.equal(registry.launcherFor(server.specOf(2)), undefined, 'a launcher is used once')
  const worker = connect(2)
  t.strictSame(
    [primary.settings?.primaryPid, worker.settings?.primaryPid],
    [undefined, process.pid],
  )
  t.strictSame(await worker.fork(), { error: 'this kid is not the primary' })
  await worker.ask({ type: 'ready', kid: 1 })
  for (const kid of [1, 2, 3]) await primary.ask({ type: 'ready', kid })
  for (const listener of [0, 1]) await worker.ask({ type: 'listens', listener, on: true })
  await primary.ask({ type: 'spawned', kid: 2, pid: process.pid })
  t.strictSame(server.events, [
    { type: 'appReady', kid: 1 },
    { type: 'appReady', kid: 2 },
    { type: 'listeningChanged', kid: 2, listener: 0, on: true },
    { type: 'protocolViolation', kid: 1, detail: 'named a worker that is not its child' },
  ])
})

test('UnitRegistry: kids that cannot call cluster.fork() get no pipes for fork requests', async (t) => {
  const { server, partFor } = startUnit(t)
  t.equal(server.bringUp(1) && partFor(2), undefined)
  server.options = { ...server.options, clusterPrimary: 'off' }
  t.equal(partFor(1), undefined)
})

test("UnitRegistry: a worker's exit is a crash if the primary reports one, or the parent killed it", async (t) => {
  const { server, registry, primary, workers, reports } = startUnit(t)
  for (const _ of [2, 3, 4, 5]) await primary.fork()
  const exit = { type: 'exit', code: 1, signal: null, isCrash: false, isReplaced: false }
  await primary.ask({ ...exit, kid: 2 })
  await primary.ask({ ...exit, kid: 3, isCrash: true })
  workers[2]?.signal('SIGKILL')
  await primary.ask({ ...exit, kid: 4 })
  t.hasStrict(server.events.slice(4), [{ isCrash: false }, { isCrash: true }, { isCrash: true }])
  const crash = { code: 1, signal: null }
  t.strictSame(reports.splice(0), [{ ...crash, wasRequested: true }, crash, crash])
  registry.onEvent({ type: 'gone', kid: 4 })
  await primary.ask({ ...exit, kid: 4 })
  t.strictSame([server.events.length, reports], [7, []], 'a worker that is gone is forgotten')
  registry.onEvent({ type: 'gone', kid: 1 })
  t.strictSame(reports, [orphanExit], 'the last worker is an orphan once its primary is gone')
})

test('UnitRegistry: only the first cluster unit of --check or an upgrade is a trial start', async (t) => {
  const usual = {
    hasClients: true,
    awaitsReadyMessage: false,
    isTrialRun: false,
    oldParentWorkerCount: 0,
    requiredPorts: [],
  }
  for (const [mode, isUp, rules] of [
    ['start', false, usual],
    ['check', false, { ...usual, isTrialRun: true }],
    ['upgrade', false, { ...usual, isTrialRun: true, oldParentWorkerCount: 4 }],
    ['upgrade', true, usual],
  ] as const) {
    const { server, registry, primary } = startUnit(t, {}, mode === 'check')
    await registry.open(mode === 'upgrade' ? ({ listeningWorkerCount: 4 } as never) : undefined)
    if (isUp) server.bringUp(1)
    await primary.fork()
    t.strictSame(server.kid(1).unit?.rules, rules, mode)
  }
})

test('UnitRegistry: logs once that the app, not the kids option, decides the number of workers', async (t) => {
  for (const [options, workerCount, warnings] of [
    [{}, 1, []],
    [{ kids: 2 }, 2, []],
    [
      { kids: 3 },
      2,
      [
        'kids is 3, but the app forks 2 workers: kids has no effect, because the app decides their number',
      ],
    ],
  ] as const) {
    const { server, registry, primary } = startUnit(t, options)
    registry.onEvent({ type: 'up', kid: 1 })
    for (let count = 0; count < workerCount; count++) await primary.fork()
    for (const kid of [2, 1]) registry.onEvent({ type: 'up', kid })
    const [info, ...rest] = server.logged
    t.match(info, workerCount === 1 ? 'forks 1 worker with' : 'forks 2 workers with')
    t.strictSame(rest, warnings)
  }
})

test('WorkerProcess: without a pidfd, it signals by pid and cannot watch an orphan', async (t) => {
  const { pid, exited } = spawnWorker(t)
  const { reports, events } = recordLaunch()
  const [worker, unreachable] = [
    new WorkerProcess(events),
    new WorkerProcess(recordLaunch().events),
  ]
  // Probe first, so that the failure below is not cached as a missing facility.
  hasFacility('pidfd')
  const pidfdOpen = t.capture(binding, 'pidfdOpen', () => -1)
  for (const each of [worker, unreachable]) each.attachToPid(pid, process.pid)
  pidfdOpen.restore()
  const kill = t.capture(process, 'kill', () => {
    throw new Error('ESRCH')
  })
  t.equal(unreachable.signal('SIGTERM'), false)
  kill.restore()
  t.equal(worker.signal('SIGTERM'), true)
  worker.markOrphaned()
  t.strictSame(
    [reports, await exited],
    [
      [pid, orphanExit],
      [null, 'SIGTERM'],
    ],
  )
})

test("UnitRegistry: kills a unit's process group when its last process is gone", async (t) => {
  const { server, registry, primary } = startUnit(t)
  for (const _ of [2, 3]) await primary.fork()
  const kill = t.capture(process, 'kill', () => true)
  const sessionOf = t.capture(binding, 'sessionOf', () => negatedErrno('ESRCH'))
  const killsAfter = (kid: number) => {
    server.reap(kid)
    registry.onEvent({ type: 'gone', kid })
    return kill.args()
  }
  const kills = [2, 1, 3].map(killsAfter)
  registry.onEvent({ type: 'gone', kid: 1 })
  sessionOf.restore()
  // The pid now belongs to another process.
  killProcessGroup(process.pid)
  kills.push(kill.args())
  kill.restore()
  t.strictSame(kills, [[], [], [[-process.pid, 'SIGKILL']], []])
})
