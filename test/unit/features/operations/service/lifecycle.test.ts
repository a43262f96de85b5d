/** What a service does around its server's start, reloads and stop. No process is started. */

import fs, { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { KidError } from '../../../../../src/common/errors.js'
import {
  updatedVariables,
  updateEnvironment,
} from '../../../../../src/features/operations/service/environment-update.js'
import { createKidShutdownFeature } from '../../../../../src/features/operations/service/kid-shutdown.js'
import { Service } from '../../../../../src/features/operations/service/service.js'
import { connectToSupervisor } from '../../../../../src/features/operations/service/supervised.js'
import { writablePathsWarning } from '../../../../../src/features/operations/service/writable-paths.js'
import type { Options } from '../../../../../src/options/registry.js'
import { CanaryAbortedError } from '../../../../../src/parent/server/reloads.js'
import { fakeServiceManager } from '../../../../support/fakes/service-manager.js'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { replaceProperties } from '../../../../support/harness/replace.js'
import { fakeCalls, fakeFiles } from '../../../system/fakes.js'
import { nextTurn, waitSomeTurns } from '../../../system/observe.js'
import { divertSignals, fakeSpawn, track } from './fake-process.js'
import { ServiceServer } from './service-server.js'

/** Makes `user: 'www'` an account that this process would switch to. */
function actAsRoot(t: Test): void {
  replaceProperties(t, process, { geteuid: () => 0 })
  fakeFiles(t, { '/etc/passwd': 'www:x:54321:54321::/:/bin/sh\n', '/etc/group': '' })
}

function createService(t: Test, options: Partial<Options> = {}, env: NodeJS.ProcessEnv = {}) {
  const [clock, signals] = [new FakeClock(t), divertSignals(t)]
  const directory = shortTempDirectory(t)
  const systemd = fakeServiceManager(join(directory, 'notify'))
  const { title } = process
  replaceProperties(t, process, { env: { NOTIFY_SOCKET: join(directory, 'notify'), ...env } })
  const pidFile = join(directory, 'pid')
  const server = new ServiceServer({ pidFile, scheduling: 'normal', upgrade: 'on', ...options })
  const records = (name: string) => () => {
    server.record(name)
    return 0
  }
  fakeCalls(t, {
    forbidDump: records('forbidDump'),
    scheduleAsBatch: records('batch'),
    waitFor: () => 0,
  })
  const stopServer = server.hold('closed')
  server.closed = server.results.closed as Promise<void>
  const configuration = { read: async () => server.options }
  const parts = {
    admin: undefined,
    messages: { sendToNewParent: async () => {} },
    schedule: { handoverState: undefined },
  }
  const source = { files: () => [directory], originOf: (name: string) => `--${name}` }
  const service = new Service(server.server, parts, () => configuration.read(), source, {})
  /** The first words of the notifications since the last call. */
  const takeNotifications = (): string[] => {
    const message = systemd.next()
    return message === undefined ? [] : [message.split('=')[0] as string, ...takeNotifications()]
  }
  const run = async () => {
    const running = track(service.run())
    await waitSomeTurns()
    return running
  }
  t.teardown(async () => {
    stopServer()
    await waitSomeTurns()
    systemd.close()
    process.title = title
  })
  return {
    clock,
    signals,
    server,
    service,
    configuration,
    pidFile,
    run,
    stopServer,
    takeNotifications,
  }
}

test('Service: notifies systemd of READY after the start, and cleans up everything on stop', async (t) => {
  const { clock, signals, server, service, pidFile, run, stopServer, takeNotifications } =
    createService(t)
  const finishStart = server.hold('start')
  const running = await run()
  t.strictSame(
    [server.takeCalls(), existsSync(pidFile), takeNotifications()],
    [['start'], true, []],
  )
  finishStart()
  await waitSomeTurns()
  clock.advance(10_000)
  t.strictSame([takeNotifications(), server.takeLines()], [['READY', 'STATUS'], []])
  signals.emit('SIGCHLD')
  await service.stop()
  t.strictSame([server.takeCalls(), takeNotifications()], [['stop'], ['STOPPING']])
  t.equal(running.outcome, 'pending')
  stopServer()
  await waitSomeTurns()
  t.strictSame(
    [running.outcome, existsSync(pidFile), signals.eventNames(), clock.timerCount],
    ['resolved', false, [], 0],
  )
})

test('Service: disables core dumps with the user option, and applies the scheduling option', async (t) => {
  actAsRoot(t)
  const { server, run } = createService(t, { user: 'www', scheduling: 'batch' })
  const { statSync } = fs
  const ownedByKids = (path: string) => Object.assign(statSync(path), { uid: 54_321 })
  const restore = replaceProperties(t, fs, { statSync: ownedByKids })
  await run()
  restore()
  t.strictSame(server.takeCalls(), ['forbidDump', 'batch', 'start'])
  t.match(server.takeLines(), [/^warn: kids could become root: their user "www" can write to /])
})

test('Service: does not start a server that was stopped meanwhile', async (t) => {
  const { server, run } = createService(t)
  server.state = 'stopped'
  t.strictSame([(await run()).outcome, server.takeCalls()], ['resolved', []])
})

for (const hasLogFile of [false, true]) {
  test(`Service: an unusable pid file fails the run, log file: ${hasLogFile}`, async (t) => {
    const { server, pidFile, run } = createService(t)
    writeFileSync(pidFile, 'precious')
    server.reporter.log.isSeparateFromStderr = hasLogFile
    const finishFlushing = server.hold('stop')
    const running = await run()
    t.strictSame([running.outcome === 'pending', server.lines.length > 0], [hasLogFile, hasLogFile])
    finishFlushing()
    await waitSomeTurns()
    t.match(running.outcome, /does not contain a pid/)
  })
}

for (const [what, env, expected] of [
  [
    'is missing',
    { NOTIFY_SOCKET: '/no/such/socket' },
    /^warn: could not notify .*: sending READY=1 failed with ENOENT$/,
  ],
  ['started a wrapper', { SYSTEMD_EXEC_PID: '1' }, /^warn: systemd listens to process 1 only/],
  ['started us', { SYSTEMD_EXEC_PID: `${process.pid}` }, /^$/],
  ['wants no notifications', { NOTIFY_SOCKET: '', SYSTEMD_EXEC_PID: '1' }, /^$/],
] as const) {
  test(`Service: logs the expected warnings if the service manager ${what}`, async (t) => {
    const { server, run } = createService(t, {}, env)
    await run()
    t.match(server.takeLines().join('\n'), expected)
  })
}

test('Service: notifies systemd of RELOADING until the last reload settles or a canary starts', async (t) => {
  const { server, service, run, takeNotifications } = createService(t)
  await run()
  takeNotifications()
  const finishReload = server.hold('reloadNow')
  const reloaded = service.reload()
  await t.rejects(service.reload({ unknown: 1 } as never), /accepts only force, strict and canary/)
  server.emit('canary', { durationMs: 0 })
  t.strictSame(takeNotifications(), ['RELOADING', 'RELOADING'])
  server.emit('canary', { durationMs: 1 })
  t.strictSame(takeNotifications(), ['READY'])
  finishReload()
  await reloaded
  t.strictSame(takeNotifications(), ['READY'])
  server.state = 'draining'
  await t.rejects(service.reload(), { message: 'the server is stopping' })
  t.strictSame(takeNotifications(), ['RELOADING'], 'a stopping server is never ready')
  t.strictSame(server.takeCalls(), ['start', 'reopenLog', 'reopenLog', 'reloadNow', 'reopenLog'])
})

test('Service: a reload that fails during the first start tells systemd nothing', async (t) => {
  const { server, service, takeNotifications } = createService(t)
  server.state = 'starting'
  const finishReload = server.hold('reloadNow')
  const failure = t.rejects(service.reload(), /still broken/)
  await nextTurn()
  finishReload(new Error('still broken'))
  await failure
  t.strictSame(takeNotifications(), [])
})

test('Service: reload and rollback apply logLevel', async (t) => {
  const { server, service, configuration } = createService(t, {}, { NOTIFY_SOCKET: '' })
  const first = server.options
  const reloadWith = async (changes: Partial<Options>) => {
    configuration.read = async () => ({ ...first, ...changes })
    await service.reload()
    return [server.log.level, ...server.takeLines()]
  }
  t.strictSame(await reloadWith({ logLevel: 'warn', log: server.log }), ['info'], "the user's log")
  t.strictSame(await reloadWith({ logLevel: 'debug' }), ['debug'])
  server.results.rollback = nextTurn().then(() => {
    server.options = first
    return { release: '/first' }
  })
  t.strictSame(await service.rollback(), { release: '/first' })
  t.strictSame([server.log.level, ...server.takeLines()], ['info'])
})

test('Service: a reload that fails or is canceled leaves the environment as it was', async (t) => {
  const { server, service, configuration } = createService(t, {}, { NOTIFY_SOCKET: '' })
  const reload = async () => {
    await service.reloadWithEnvironment({ SERVICE_TEST: 'new' }).catch(() => {})
    t.strictSame(process.env, {})
    const [first, ...calls] = server.takeCalls()
    t.equal(first, 'reopenLog')
    return calls
  }
  for (const [error, expected] of [
    [new Error('bad option'), ['rejected bad option']],
    [new KidError('logged already'), []],
    [new CanaryAbortedError('logged already'), []],
  ] as const) {
    configuration.read = () => Promise.reject(error)
    t.strictSame(await reload(), expected, error.message)
  }
  const seen: unknown[] = []
  configuration.read = async () => {
    seen.push({ ...process.env })
    return server.options
  }
  server.signal = AbortSignal.abort()
  t.strictSame(await reload(), [], 'canceled while the options were read')
  server.results.queue = Promise.reject(new Error('canceled'))
  await reload()
  delete server.results.queue
  await service.reload()
  await Promise.all([
    service.reloadWithEnvironment({ SERVICE_TEST: 'a' }),
    service.reloadWithEnvironment({ SERVICE_TEST_2: 'b' }),
  ])
  t.strictSame(seen, [{ SERVICE_TEST: 'new' }, {}, { SERVICE_TEST: 'a', SERVICE_TEST_2: 'b' }, {}])
})

test('Service: a stop aborts an upgrade, and keeps the pid file until the new parent has exited', async (t) => {
  const { server, service, pidFile, run, stopServer } = createService(t)
  const children = fakeSpawn(t)
  const running = await run()
  server.pending.add('reload')
  service.upgrade().catch(() => {})
  t.strictSame(server.takeLines(), ['info: upgrade: waiting for the reload to finish'])
  await waitSomeTurns()
  await service.stop()
  stopServer()
  await waitSomeTurns()
  t.strictSame([children[0]?.signals, existsSync(`${pidFile}.old`)], [['SIGTERM'], true])
  children[0]?.exit(0)
  await waitSomeTurns()
  t.strictSame([running.outcome, existsSync(`${pidFile}.old`)], ['resolved', false])
})

test('Service: a forced upgrade and an ordinary one are never merged', async (t) => {
  const { server, service } = createService(t)
  server.hold('queue')
  const callsOfUpgrade = (isForced: boolean) => {
    void service.upgradeWith(undefined, isForced)
    return server.takeCalls()
  }
  t.strictSame([false, false, true, true, false].map(callsOfUpgrade), [
    [],
    [],
    ['rejectQueued a later upgrade with --force replaced this one'],
    [],
    ['rejectQueued a later upgrade without --force replaced this one'],
  ])
})

test('Service: passes commands on to its server', async (t) => {
  const { server, service } = createService(t)
  service.resize(-1)
  service.park()
  await service.promote()
  t.strictSame(server.takeCalls(), ['resize -1', 'park', 'promote'])
  t.equal(server.service, service)
  t.equal(service.originOf('kids'), '--kids')
})

test('updateEnvironment: skips variables such as PWD and LISTEN_FDS, and can be undone', async (t) => {
  replaceProperties(t, process, { env: { SERVICE_TEST: 'now', PWD: '/here' } })
  const startEnv = { SERVICE_TEST_2: 'at startup' }
  const earlierUpdates = updatedVariables()
  const accepted = { SERVICE_TEST: 'a', SERVICE_TEST_2: 'b' }
  const undo = updateEnvironment({ ...accepted, PWD: '/there', LISTEN_FDS: '1' }, startEnv)
  t.strictSame([process.env, startEnv], [{ ...accepted, PWD: '/here' }, accepted])
  t.strictSame(updatedVariables(), { ...earlierUpdates, ...accepted })
  undo()
  t.strictSame(process.env, { SERVICE_TEST: 'now', PWD: '/here' })
  t.strictSame([startEnv, updatedVariables()], [{ SERVICE_TEST_2: 'at startup' }, earlierUpdates])
})

test('connectToSupervisor: sends reports only to a connected preforkd supervisor', async (t) => {
  for (const [name, connected, expected] of [
    ['web', true, ['ready', 'retrying', 'orphaned']],
    ['web', false, ['orphaned']],
    ['web', undefined, []],
    [undefined, true, []],
  ] as const) {
    const events: string[] = []
    let disconnect = () => {}
    const restore = replaceProperties(t, process, {
      connected,
      send: connected === undefined ? undefined : (message: string) => events.push(message),
      once: (event: string, listener: () => void) => {
        if (event === 'disconnect') disconnect = listener
      },
    })
    const env = { PREFORKD_SUPERVISED: name }
    const report = connectToSupervisor(env, () => events.push('orphaned'))
    report()
    report('retrying')
    restore()
    disconnect()
    t.strictSame([events, env], [expected, {}], `name: ${name}, connected: ${connected}`)
  }
})

test('writablePathsWarning: names the first file or ancestor that kids can write', async (t) => {
  actAsRoot(t)
  const directory = shortTempDirectory(t)
  const [safe, open, missing] = ['safe', 'open', 'none'].map((name) => join(directory, name)) as [
    string,
    string,
    string,
  ]
  for (const path of [safe, open]) writeFileSync(path, '', { mode: 0o644 })
  fs.chmodSync(open, 0o666)
  const warningFor = (user: string | undefined, ...paths: string[]) =>
    writablePathsWarning({ user } as Options, paths)?.replace(/.* can write to /, '')
  t.equal(warningFor(undefined, open), undefined)
  t.equal(warningFor('www', safe, missing), undefined)
  t.equal(warningFor('www', safe, open), `${open}, and the parent relies on ${open}`)
  fs.chmodSync(directory, 0o777)
  t.equal(warningFor('www', missing), `${directory}, and the parent relies on ${missing}`)
})

test('kidShutdown: kids may stop the server unless they have fewer privileges', async (t) => {
  actAsRoot(t)
  for (const [options, mayStop] of [
    [{}, true],
    [{ kidShutdown: 'off' }, false],
    [{ user: 'www' }, false],
    [{ user: 'www', kidShutdown: 'on' }, true],
  ] as const) {
    const server = new ServiceServer(options)
    const feature = createKidShutdownFeature(server.view)
    const exit = (kid: number, code: number) => {
      feature.onKidExit?.(kid, { code } as never, 'crashed')
      return server.takeCalls().length > 0
    }
    feature.onEvent?.({ type: 'shutdownAsked', kid: 1, graceful: true })
    t.strictSame(server.takeCalls(), [], 'not within the step that reported it')
    await nextTurn()
    t.strictSame(server.takeCalls(), mayStop ? ['stop'] : [], JSON.stringify(options))
    t.match(server.takeLines(), [mayStop ? /^info: / : /^warn: .*which kids may not/])
    server.setKid(2, { slots: 0 })
    t.strictSame([exit(1, 1), exit(1, 125)], [false, mayStop], 'exit code 125')
    t.equal(exit(2, 125), true, 'a kid that was never up is trusted')
  }
})

test("kidShutdown: a kid's repeated requests for the same kind of stop are ignored", async (t) => {
  const server = new ServiceServer()
  const feature = createKidShutdownFeature(server.view)
  const ask = (graceful: boolean) => feature.onEvent?.({ type: 'shutdownAsked', kid: 1, graceful })
  feature.onEvent?.({ type: 'overloadBegan' } as never)
  for (const graceful of [true, true, false, true, false]) ask(graceful)
  feature.onKidExit?.(1, { code: 0 } as never, 'finished')
  ask(true)
  await nextTurn()
  t.strictSame(server.takeCalls(), ['stop', 'quit', 'stop'])
  t.match(server.takeLines(), [/stop gracefully$/, /stop at once$/, /stop gracefully$/])
})
