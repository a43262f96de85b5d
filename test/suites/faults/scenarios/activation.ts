/** Group G: invalid socket activation, and service managers that cannot be notified. */

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { letTimePass, signal, waitUntil } from '../../../support/harness/processes.js'
import { TestProcess } from '../../../support/harness/test-process.js'
import type { Row } from '../row.js'
import { skipIfNeverStarts, skipReloadAndUpgrade } from '../skip-reasons.js'
import type { TestBed } from '../test-bed.js'

/** Invalid values of LISTEN_FDS or fd 3, and the expected error message. */
const invalidActivations: [what: string, fds: string, redirections: string, sentence: RegExp][] = [
  ['none', '0', '', /no socket was passed in/],
  ['negative', '-1', '', /LISTEN_FDS/],
  ['not a number', 'abc', '', /LISTEN_FDS/],
  ['a billion', '1000000000', '', /LISTEN_FDS/],
  ['a file', '1', '3</etc/passwd', /descriptor 3|fd:?3|fd 3/i],
  ['a directory', '1', '3</', /descriptor 3|fd:?3|fd 3/i],
  ['not open', '1', '3<&-', /descriptor 3|fd:?3|fd 3/i],
]

/** Asserts that the CLI rejects this socket activation. `listenPid` is the value of LISTEN_PID. */
function assertActivationRejected(
  testBed: TestBed,
  fds: string,
  redirections: string,
  errorPattern: RegExp,
  listenPid = '$$',
) {
  const script = `export LISTEN_PID=${listenPid} LISTEN_FDS=${fds}; exec "$@" ${redirections}`
  return testBed.assertStartFails(['--listen', 'systemd'], [2, 4], errorPattern, {
    prefix: ['sh', '-c', script, 'sh'],
  })
}

/** A fake service manager that prints the sd_notify messages it receives. */
const fakeManagerSource = `
import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1])
print('bound', flush=True)
while True:
    print(s.recv(4096).decode().replace('\\n', ' '), flush=True)
`

/** Starts the fake service manager on a socket path. Messages accumulate in its stdout. */
async function startFakeManager(testBed: TestBed, path: string): Promise<TestProcess> {
  const receiver = new TestProcess(['python3', '-c', fakeManagerSource, path])
  testBed.finally(() => receiver.killAll())
  await receiver.waitForOutput('bound\n')
  return receiver
}

/** Starts a server with NOTIFY_SOCKET set to `path`, and checks that kids do not inherit it. */
async function serveWithNotifySocket(
  testBed: TestBed,
  path: string,
  env: Record<string, string> = {},
) {
  const server = await testBed.startCli(['--kids', '2'], { env: { NOTIFY_SOCKET: path, ...env } })
  for (const kid of server.kids) {
    const environment = readFileSync(`/proc/${kid}/environ`, 'latin1')
    assert.ok(
      !/(^|\0)(NOTIFY_SOCKET|WATCHDOG_)/.test(environment),
      'kids do not inherit NOTIFY_SOCKET or WATCHDOG_*',
    )
  }
  for (let i = 0; i < 10; i++) assert.equal(await server.client().ended, 'ok')
  return server
}

export const activationRows: readonly Row[] = [
  {
    number: 76,
    group: 'G',
    fault: 'socket activation passes a non-listener or an invalid count',
    inject: `LISTEN_FDS of ${invalidActivations.map(([what]) => what).join(', ')}`,
    skipColumns: skipIfNeverStarts,
    async run(testBed) {
      for (const [, fds, redirections, errorPattern] of invalidActivations)
        await assertActivationRejected(testBed, fds, redirections, errorPattern)
    },
  },
  {
    number: 76,
    group: 'G',
    part: 'wrong LISTEN_PID',
    fault: 'socket activation passes a non-listener or an invalid count',
    inject: 'LISTEN_PID of another process',
    skipColumns: skipIfNeverStarts,
    async run(testBed) {
      await assertActivationRejected(testBed, '1', '', /no socket|nothing|handed in/i, '1')
    },
  },
  {
    number: 77,
    group: 'G',
    part: 'absent',
    fault: 'the service manager cannot be notified',
    inject: 'a NOTIFY_SOCKET path that does not exist, and an unbound abstract address',
    async run(testBed) {
      await serveWithNotifySocket(testBed, testBed.path('nowhere'))
      await serveWithNotifySocket(testBed, `@preforkd-nowhere-${testBed.seed}`)
    },
  },
  {
    number: 77,
    group: 'G',
    part: 'stopped',
    fault: 'the service manager cannot be notified',
    inject: 'a receiver that is stopped during 20 reloads',
    needs: ['python3'],
    skipColumns: skipReloadAndUpgrade,
    async run(testBed) {
      const receiver = await startFakeManager(testBed, testBed.path('notify'))
      const server = await serveWithNotifySocket(testBed, testBed.path('notify'))
      await receiver.waitForOutput('READY=1')
      await signal(receiver.pid, 'SIGSTOP')
      for (let i = 0; i < 20; i++) {
        server.signal('SIGHUP')
        await letTimePass(20)
        assert.equal(await server.client().ended, 'ok')
      }
      await waitUntil(
        () => server.lines(/^reloaded: /).length === server.lines(/^reloads: /).length,
        'the last reload to end',
      )
      const before = receiver.stdout
      receiver.signal('SIGCONT')
      // While the receiver's queue is full, notifications are dropped instead of blocking the
      // parent.
      await waitUntil(() => receiver.stdout !== before, 'the receiver to read again')
      await server.stop()
      await receiver.waitForOutput('STOPPING=1')
    },
  },
  {
    number: 78,
    group: 'G',
    fault: "the parent's event loop is stuck, so the watchdog must not be fed",
    inject: 'WATCHDOG_USEC of 400 ms, SIGSTOP to the parent, and SIGCONT',
    suspendsParent: true,
    needs: ['python3'],
    async run(testBed) {
      const receiver = await startFakeManager(testBed, testBed.path('notify'))
      const server = await serveWithNotifySocket(testBed, testBed.path('notify'), {
        WATCHDOG_USEC: '400000',
      })
      const watchdogPings = () => receiver.stdout.split('WATCHDOG=1').length - 1
      await waitUntil(() => watchdogPings() >= 2, 'the watchdog to be fed')
      await signal(server.pid, 'SIGSTOP')
      // Let earlier notifications arrive.
      await letTimePass(100)
      const before = watchdogPings()
      await letTimePass(800)
      assert.equal(watchdogPings(), before)
      process.kill(server.pid, 'SIGCONT')
      await waitUntil(() => watchdogPings() > before, 'the watchdog to be fed again')
    },
  },
]
