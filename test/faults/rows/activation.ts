/** Group G: invalid socket activation, and service managers that cannot be notified. */

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { pass, signal, until } from '../../harness/processes.js'
import { Started } from '../../harness/started.js'
import type { Bed } from '../bed.js'
import { neverStarts, ownChanges } from '../reasons.js'
import type { Row } from '../row.js'

/** Invalid values of LISTEN_FDS or fd 3, and the expected error message. */
const handedIn: [what: string, fds: string, redirections: string, sentence: RegExp][] = [
  ['none', '0', '', /no socket was passed in/],
  ['negative', '-1', '', /LISTEN_FDS/],
  ['not a number', 'abc', '', /LISTEN_FDS/],
  ['a billion', '1000000000', '', /LISTEN_FDS/],
  ['a file', '1', '3</etc/passwd', /descriptor 3|fd:?3|fd 3/i],
  ['a directory', '1', '3</', /descriptor 3|fd:?3|fd 3/i],
  ['not open', '1', '3<&-', /descriptor 3|fd:?3|fd 3/i],
]

/** Asserts that the CLI rejects this socket activation. `listenPid` is the value of LISTEN_PID. */
function refuses(bed: Bed, fds: string, redirections: string, why: RegExp, whose = '$$') {
  const hand = `export LISTEN_PID=${whose} LISTEN_FDS=${fds}; exec "$@" ${redirections}`
  return bed.refused(['--listen', 'systemd'], [2, 4], why, { prefix: ['sh', '-c', hand, 'sh'] })
}

/** A fake service manager that prints the sd_notify messages it receives. */
const manager = `
import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1])
print('bound', flush=True)
while True:
    print(s.recv(4096).decode().replace('\\n', ' '), flush=True)
`

/** Starts the fake service manager on a socket path. Messages accumulate in its stdout. */
async function receive(bed: Bed, path: string): Promise<Started> {
  const receiver = new Started(['python3', '-c', manager, path])
  bed.finally(() => receiver.killAll())
  await receiver.prints('bound\n')
  return receiver
}

/** Starts a server with NOTIFY_SOCKET set to `path`, and checks that kids do not inherit it. */
async function serveTelling(bed: Bed, path: string, env: Record<string, string> = {}) {
  const server = await bed.command(['--kids', '2'], { env: { NOTIFY_SOCKET: path, ...env } })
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

export const activation: readonly Row[] = [
  {
    number: 76,
    group: 'G',
    fault: 'socket activation passes a non-listener or an invalid count',
    inject: `LISTEN_FDS of ${handedIn.map(([what]) => what).join(', ')}`,
    without: neverStarts,
    async run(bed) {
      for (const [, fds, redirections, why] of handedIn) await refuses(bed, fds, redirections, why)
    },
  },
  {
    number: 76,
    group: 'G',
    part: 'wrong LISTEN_PID',
    fault: 'socket activation passes a non-listener or an invalid count',
    inject: 'LISTEN_PID of another process',
    without: neverStarts,
    async run(bed) {
      await refuses(bed, '1', '', /no socket|nothing|handed in/i, '1')
    },
  },
  {
    number: 77,
    group: 'G',
    part: 'absent',
    fault: 'the service manager cannot be notified',
    inject: 'a NOTIFY_SOCKET path that does not exist, and an unbound abstract address',
    async run(bed) {
      await serveTelling(bed, bed.path('nowhere'))
      await serveTelling(bed, `@preforkd-nowhere-${bed.seed}`)
    },
  },
  {
    number: 77,
    group: 'G',
    part: 'stopped',
    fault: 'the service manager cannot be notified',
    inject: 'a receiver that is stopped during 20 reloads',
    needs: ['python3'],
    without: ownChanges,
    async run(bed) {
      const receiver = await receive(bed, bed.path('notify'))
      const server = await serveTelling(bed, bed.path('notify'))
      await receiver.prints('READY=1')
      await signal(receiver.pid, 'SIGSTOP')
      for (let i = 0; i < 20; i++) {
        server.signal('SIGHUP')
        await pass(20)
        assert.equal(await server.client().ended, 'ok')
      }
      await until(
        () => server.lines(/^reloaded: /).length === server.lines(/^reloads: /).length,
        'the last reload to end',
      )
      const before = receiver.stdout
      receiver.signal('SIGCONT')
      // While the receiver's queue is full, notifications are dropped instead of blocking the
      // parent.
      await until(() => receiver.stdout !== before, 'the receiver to read again')
      await server.stop()
      await receiver.prints('STOPPING=1')
    },
  },
  {
    number: 78,
    group: 'G',
    fault: "the parent's event loop is stuck, so the watchdog must not be fed",
    inject: 'WATCHDOG_USEC of 400 ms, SIGSTOP to the parent, and SIGCONT',
    halts: true,
    needs: ['python3'],
    async run(bed) {
      const receiver = await receive(bed, bed.path('notify'))
      const server = await serveTelling(bed, bed.path('notify'), { WATCHDOG_USEC: '400000' })
      const fed = () => receiver.stdout.split('WATCHDOG=1').length - 1
      await until(() => fed() >= 2, 'the watchdog to be fed')
      await signal(server.pid, 'SIGSTOP')
      // Let earlier notifications arrive.
      await pass(100)
      const before = fed()
      await pass(800)
      assert.equal(fed(), before)
      process.kill(server.pid, 'SIGCONT')
      await until(() => fed() > before, 'the watchdog to be fed again')
    },
  },
]
