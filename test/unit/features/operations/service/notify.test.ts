/**
 * sd_notify over real datagram sockets: the messages, and what happens when the service manager is
 * not listening.
 */

import { spawn, spawnSync } from 'node:child_process'
import { renameSync, unlinkSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { ServiceNotifier } from '../../../../../src/features/operations/service/system/notify.js'
import { fakeServiceManager } from '../../../../support/fakes/service-manager.js'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { listOpenFds } from '../../../../support/harness/processes.js'
import { usageErrorOf } from '../../../options/usage-error.js'
import { failsWith, fakeCalls } from '../../../system/fakes.js'
import { createDescriptorLeakCheck, until, withDefaultTimeout } from '../../../system/observe.js'

const assertNoLeakedFds = createDescriptorLeakCheck()

function createNotifier(socket: string): ServiceNotifier {
  const notifier = ServiceNotifier.fromEnvironment({ NOTIFY_SOCKET: socket })
  if (notifier === undefined) throw new Error('nobody to tell')
  return notifier
}

/** A socket path, and a notifier for it that is closed after the test. */
function setUp(t: Test) {
  const path = join(shortTempDirectory(t), 'notify')
  const notifier = createNotifier(path)
  t.teardown(() => notifier.close())
  return { path, notify: notifier }
}

test('sd_notify: each call sends one message, until the notifier is closed', async (t) => {
  const { path, notify } = setUp(t)
  const systemd = fakeServiceManager(path)
  t.equal(notify.notifyReady('4 kids on 127.0.0.1:8000'), true)
  t.equal(systemd.next(), 'READY=1\nSTATUS=4 kids on 127.0.0.1:8000')
  t.equal(systemd.next(), undefined, 'once')
  notify.notifyReady()
  t.equal(systemd.next(), 'READY=1')
  notify.notifyStopping()
  t.equal(systemd.next(), 'STOPPING=1')
  notify.notifyMainPid(4711)
  t.equal(systemd.next(), 'MAINPID=4711')
  notify.notifyWatchdog()
  t.equal(systemd.next(), 'WATCHDOG=1')
  notify.notifyStatus('all well')
  t.equal(systemd.next(), 'STATUS=all well')
  const earliestMicros = process.hrtime.bigint() / 1000n
  notify.notifyReloading()
  const [, at = ''] = /^RELOADING=1\nMONOTONIC_USEC=(\d+)$/.exec(systemd.next() ?? '') ?? []
  t.ok(BigInt(at) >= earliestMicros && BigInt(at) <= process.hrtime.bigint() / 1000n)
  t.equal(notify.lastErrno, '')
  const openFdCount = listOpenFds().length
  // The teardown closes it a second time.
  notify.close()
  t.equal(listOpenFds().length, openFdCount - 1)
  t.equal(notify.notifyStopping(), false)
  t.equal(systemd.next(), undefined)
  systemd.close()
})

test('sd_notify: a status is one bounded line, and cannot inject another field', async (t) => {
  const { path, notify } = setUp(t)
  const systemd = fakeServiceManager(path)
  notify.notifyStatus('a\nMAINPID=1\0\x1b[31m\x85')
  t.equal(systemd.next(), 'STATUS=a MAINPID=1  [31m ')
  notify.notifyStatus('\u{1f600}'.repeat(100_000))
  t.equal(systemd.next(), `STATUS=${'\u{1f600}'.repeat(256)}`)
  notify.notifyStatus('\ud800é')
  t.equal(systemd.next(), 'STATUS=\ufffdé')
  notify.notifyStatus('')
  t.equal(systemd.next(), 'STATUS=')
  systemd.close()
})

test('sd_notify: without NOTIFY_SOCKET there is no notifier; the variables are deleted either way', async (t) => {
  for (const env of [
    {},
    { NOTIFY_SOCKET: '' },
    { WATCHDOG_USEC: 'x', WATCHDOG_PID: 'x' },
  ] as NodeJS.ProcessEnv[]) {
    t.equal(ServiceNotifier.fromEnvironment(env), undefined)
    t.notMatch(Object.keys(env).join(), /NOTIFY|WATCHDOG/)
  }
  const env = { PATH: '/bin', NOTIFY_SOCKET: '/x', WATCHDOG_USEC: '1', WATCHDOG_PID: '2' }
  t.ok(ServiceNotifier.fromEnvironment(env))
  t.strictSame(env, { PATH: '/bin' })
})

test('sd_notify: the watchdog interval is half the timeout, if it is meant for this process', async (t) => {
  const watchdogInterval = (WATCHDOG_USEC?: string, WATCHDOG_PID?: string) =>
    ServiceNotifier.fromEnvironment({ NOTIFY_SOCKET: '/x', WATCHDOG_USEC, WATCHDOG_PID }, 4711)
      ?.watchdogIntervalMs
  t.equal(watchdogInterval(), undefined)
  t.equal(watchdogInterval('30000000'), 15_000)
  t.equal(watchdogInterval('30000000', '4711'), 15_000)
  t.equal(watchdogInterval('30000000', '4712'), undefined)
  t.equal(watchdogInterval('abc', '4712'), undefined)
  t.equal(watchdogInterval('1'), 1)
  t.equal(watchdogInterval('3000'), 1)
  t.equal(watchdogInterval('9999999999999999'), 2_147_483_647)
})

test('sd_notify: a malformed variable gets an error with its value', async (t) => {
  for (const [env, message] of [
    [
      { NOTIFY_SOCKET: '@' },
      'NOTIFY_SOCKET must be an absolute path or @NAME, of at most 107 bytes, not "@"',
    ],
    [{ NOTIFY_SOCKET: 'run/x' }, /^NOTIFY_SOCKET must be an absolute path or @NAME/],
    [{ NOTIFY_SOCKET: `/${'x'.repeat(500)}` }, /x{80}\.\.\."$/],
    ...['', '0', '000', 'x', '-1', '1.5', '12345678901234567'].map(
      (text) =>
        [
          { NOTIFY_SOCKET: '/x', WATCHDOG_USEC: text },
          `WATCHDOG_USEC must be a positive number of microseconds, not ${JSON.stringify(text)}`,
        ] as const,
    ),
    [
      { NOTIFY_SOCKET: '/x', WATCHDOG_USEC: '1', WATCHDOG_PID: 'x' },
      'WATCHDOG_PID must be a process ID, not "x"',
    ],
  ] as const) {
    t.match(
      usageErrorOf(() => ServiceNotifier.fromEnvironment({ ...env })),
      message,
    )
  }
})

test('sd_notify: a vsock address is skipped with one warning', async (t) => {
  for (const socket of ['vsock:2:1234', 'vsock-stream:2:1234']) {
    const env = { NOTIFY_SOCKET: socket, WATCHDOG_USEC: '1' }
    const warnings: string[] = []
    t.equal(
      ServiceNotifier.fromEnvironment(env, process.pid, (message) => void warnings.push(message)),
      undefined,
    )
    t.match(warnings, [`NOTIFY_SOCKET is ${socket}`])
    t.strictSame(env, {}, 'kids do not inherit the variables')
  }
})

test('sd_notify: a missing, unlinked or closed socket is recorded, and nothing throws', async (t) => {
  const { path, notify } = setUp(t)
  t.equal(notify.notifyReady(), false)
  t.equal(notify.lastErrno, 'ENOENT')

  const systemd = fakeServiceManager(path)
  t.equal(notify.notifyReady(), true)
  t.equal(systemd.next(), 'READY=1')
  renameSync(path, `${path}.aside`)
  t.equal(notify.notifyStopping(), false)
  t.equal(notify.lastErrno, 'ENOENT')
  renameSync(`${path}.aside`, path)
  systemd.close()
  t.equal(notify.notifyStopping(), false)
  t.equal(notify.lastErrno, 'ECONNREFUSED')

  // The socket is back, e.g. after systemd has re-executed itself.
  unlinkSync(path)
  const restartedSystemd = fakeServiceManager(path)
  t.equal(notify.notifyStopping(), true)
  t.equal(restartedSystemd.next(), 'STOPPING=1')
  restartedSystemd.close()
})

test('sd_notify: a full socket does not block, and sending works again once it is read', async (t) => {
  const { path, notify } = setUp(t)
  const systemd = fakeServiceManager(path)
  let sentCount = 0
  while (sentCount < 100_000 && notify.notifyWatchdog()) sentCount++
  t.ok(sentCount > 0 && sentCount < 100_000, `full after ${sentCount}`)
  t.equal(notify.lastErrno, 'EAGAIN')
  t.equal(notify.notifyStatus('x'), false)
  for (let i = 0; i < sentCount; i++) t.equal(systemd.next(), 'WATCHDOG=1')
  t.equal(systemd.next(), undefined)
  t.equal(notify.notifyReady(), true)
  t.equal(systemd.next(), 'READY=1')
  systemd.close()
})

const noPython = spawnSync('python3', ['-c', '']).status !== 0 && 'there is no python3'

test('sd_notify: works with an abstract socket', { skip: noPython }, async (t) => {
  const name = `preforkd-notify-${process.pid}`
  // Use Python, because our addon cannot bind abstract names and Node.js has no Unix datagram
  // sockets.
  const program = `
import socket
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.settimeout(10)
s.bind('\\0${name}')
print('bound', flush=True)
print(s.recv(8192).decode(), flush=True)
`
  const receiver = spawn('python3', ['-c', program], { stdio: ['ignore', 'pipe', 'inherit'] })
  t.teardown(() => receiver.kill('SIGKILL'))
  let output = ''
  receiver.stdout.on('data', (bytes) => {
    output += bytes
  })
  const closed = new Promise((resolve) => receiver.once('close', resolve))
  await until(() => output === 'bound\n')
  const notifier = createNotifier(`@${name}`)
  t.equal(notifier.notifyReady(), true)
  await withDefaultTimeout(closed)
  t.equal(output, 'bound\nREADY=1\n')
  t.equal(notifier.notifyReady(), false)
  t.equal(notifier.lastErrno, 'ECONNREFUSED')
  notifier.close()
})

test('sd_notify: READY=1 is retried until it arrives or the state changes', async (t) => {
  const clock = new FakeClock(t)
  const { path, notify } = setUp(t)
  for (const [change, timers] of [
    [() => notify.notifyReady(), 1],
    [() => notify.notifyStatus('busy'), 1],
    [() => notify.notifyReloading(), 0],
    [() => notify.notifyStopping(), 0],
    [() => notify.notifyMainPid(1), 0],
  ] as const) {
    notify.notifyReady()
    change()
    t.equal(clock.timerCount, timers, String(change))
  }
  notify.notifyReady('up')
  clock.advance(1_000)
  const systemd = fakeServiceManager(path)
  clock.advance(5_000)
  t.strictSame([systemd.next(), systemd.next()], ['READY=1\nSTATUS=up', undefined])
  systemd.close()
  notify.notifyReady()
  notify.close()
  t.equal(clock.timerCount, 0)
  t.strictSame([notify.notifyReady(), clock.timerCount], [false, 0])
})

test('sd_notify: pings and statuses are periodic until it is closed', async (t) => {
  const clock = new FakeClock(t)
  const { path, notify: withoutWatchdog } = setUp(t)
  const systemd = fakeServiceManager(path)
  const notify = new ServiceNotifier(path, '12000000')
  withoutWatchdog.startWatchdog()
  notify.startStatusUpdates(() => 'fine')
  clock.advance(12_000)
  t.strictSame(Array.from({ length: 4 }, systemd.next), [
    'WATCHDOG=1',
    'STATUS=fine',
    'WATCHDOG=1',
    undefined,
  ])
  notify.close()
  t.equal(clock.timerCount, 0)
  systemd.close()
})

test('sd_notify: opens its socket only once, and retries if that failed with EMFILE', async (t) => {
  const notify = createNotifier(`/${'x'.repeat(106)}`)
  const [results, closed] = [[failsWith('EMFILE')(), 0], [] as number[]]
  const restore = fakeCalls(t, {
    datagramSocket: () => results.shift() ?? 1,
    sendTo: () => 0,
    close: (fd) => closed.push(fd),
  })
  const sent = [notify.notifyWatchdog(), notify.notifyWatchdog(), notify.notifyWatchdog()]
  notify.close()
  restore()
  t.strictSame([sent, notify.lastErrno, closed], [[false, true, true], 'EMFILE', [0]])
})

test('sd_notify: no descriptor is leaked', assertNoLeakedFds)
