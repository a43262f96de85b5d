/**
 * A service in a program that embeds preforkd has the same signals, reloads and upgrades as the
 * CLI.
 */

import { existsSync } from 'node:fs'
import { pino } from 'pino'
import { createService, type Service } from 'preforkd/service'
import { type Test, test } from 'tap'
import { fakeServiceManager } from '../../support/fakes/service-manager.js'
import { DeployDirectory, handlerSource, readPidFile } from '../../support/harness/deploy.js'
import { isAlive, waitUntil } from '../../support/harness/processes.js'
import { CliRun, fixture } from '../../support/harness/run.js'
import { handlerOptions, socketPath } from '../../support/harness/test-server.js'

/** Creates a service in this process. Setting `state.wrong` makes its configuration invalid. */
async function createTestService(t: Test) {
  const lines: string[] = []
  const log = pino({ base: null }, { write: (line) => void lines.push(JSON.parse(line).msg) })
  const state = { wrong: false, read: 0 }
  const service = await createService({
    configure: async () => {
      state.read++
      const slots = state.wrong ? 0 : state.read
      const env = { NODE_OPTIONS: '' }
      return { ...handlerOptions('says-its-pid'), listen: '127.0.0.1:0', kids: 1, slots, log, env }
    },
  })
  t.teardown(() => service.stop({ graceful: false }))
  return { service, state, lines }
}

/** Runs the service and resolves once it is up. `over` settles when it has stopped. */
async function runUntilReady(service: Service): Promise<{ over: Promise<void> }> {
  const ready = new Promise<void>((resolve) => service.server.once('ready', resolve))
  const runFinished = service.run()
  await Promise.race([ready, runFinished])
  return { over: runFinished }
}

test('Service: handles signals only while it runs, and reload() reports its result', async (t) => {
  const handlerCount = () => process.listenerCount('SIGHUP') + process.listenerCount('SIGUSR2')
  const before = handlerCount()
  const { service, state, lines } = await createTestService(t)
  t.equal(handlerCount(), before)
  t.equal(state.read, 1)
  const { over } = await runUntilReady(service)
  t.equal(handlerCount(), before + 2)
  await service.reload()
  t.equal(state.read, 2)
  t.equal(service.server.options.slots, 2)
  state.wrong = true
  await t.rejects(service.reload(), { name: 'UsageError', message: /^slots must be / })
  t.equal(service.server.options.slots, 2)
  t.equal(lines.filter((line) => /^no reload: slots must be /.test(line)).length, 1)
  await service.stop()
  await over
  await waitUntil(() => handlerCount() === before, 'the handlers to be gone')
})

test('Service: an embedding program reloads on SIGHUP and upgrades on SIGUSR2', async (t) => {
  const deploy = new DeployDirectory(t)
  const pidFile = deploy.path('pid')
  const configure = (kids: number) => {
    const options = { handler: deploy.handler, listen: '127.0.0.1:0', kids, pidFile }
    deploy.write(JSON.stringify(options), 'options.json')
  }
  configure(1)
  const run = new CliRun(t, [deploy.path('options.json')], {
    program: new URL('../../support/fixtures/runs-a-service.js', import.meta.url).pathname,
  })
  await run.ready()
  const oldPid = readPidFile(pidFile)
  t.equal(oldPid, run.pid)
  configure(2)
  deploy.write(handlerSource('two'))
  run.signal('SIGHUP')
  await run.logged(/^reloaded: generation 2/)
  t.match((await run.client().outcome).text, /^two /)
  await waitUntil(() => run.kids.length === 2, 'two kids, without the old one')

  run.signal('SIGUSR2')
  await waitUntil(() => run.stdout.includes(`the service of ${oldPid} is over`), 'the hand-over')
  const newParentPid = readPidFile(pidFile)
  t.not(newParentPid, oldPid)
  t.match((await run.client().outcome).text, /^two /)
  t.equal(isAlive(oldPid), true, 'the embedding program keeps running')
  process.kill(oldPid, 'SIGTERM')

  process.kill(newParentPid, 'SIGTERM')
  await waitUntil(() => run.stdout.includes(`the service of ${newParentPid} is over`), 'the stop')
  t.notOk(existsSync(pidFile))
  process.kill(newParentPid, 'SIGTERM')
  t.equal(await run.end(t), 'SIGTERM', 'SIGTERM has its default action again')
})

test('Service: after an upgrade, the new parent notifies the same service manager and its watchdog', async (t) => {
  const path = socketPath(t)
  const systemd = fakeServiceManager(path)
  let notifications: string[] = []
  const waitForNotification = (pattern: RegExp) =>
    waitUntil(() => {
      for (
        let notification = systemd.next();
        notification !== undefined;
        notification = systemd.next()
      )
        notifications.push(notification)
      return notifications.some((each) => pattern.test(each))
    }, `${pattern}`)
  // Both variables name the server's process, as under systemd.
  const script = 'WATCHDOG_PID=$$ SYSTEMD_EXEC_PID=$$ exec "$0" "$@"'
  const command = new URL('../../../dist/cli/main.js', import.meta.url).pathname
  const flags = ['--handler', fixture('handlers/says-its-pid.js'), '--listen', '127.0.0.1:0']
  const run = new CliRun(t, [script, process.execPath, command, ...flags, '--kids', '1'], {
    node: '/bin/sh',
    program: '-c',
    env: { NOTIFY_SOCKET: path, WATCHDOG_USEC: '400000' },
  })
  await waitForNotification(/^READY=1/)
  await waitForNotification(/^WATCHDOG=1/)
  run.signal('SIGUSR2')
  await waitForNotification(/^MAINPID=/)
  await waitUntil(() => run.process.exitCode === 0, 'the old parent to end')
  const newParentPid = Number(notifications.find((each) => each.startsWith('MAINPID='))?.slice(8))
  notifications = []
  await waitForNotification(/^WATCHDOG=1/)
  process.kill(newParentPid, 'SIGTERM')
  t.equal(await run.end(t), 0)
  t.same(run.lines(/systemd|service manager/), [])
  systemd.close()
})
