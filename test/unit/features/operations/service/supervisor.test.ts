/** Supervisor detection, from ancestor processes with their real command lines. */

import childProcess, { spawn } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'tap'
import {
  describeSupervisorConflict,
  isRestartedBySigusr2,
  readProcess,
} from '../../../../../src/features/operations/service/supervisor.js'
import { replaceProperties } from '../../../../support/harness/replace.js'
import { fakeFiles } from '../../../system/fakes.js'

/** The upgrade conflict for a server that was started through `chain`, nearest process first. */
function conflictFor(chain: readonly string[], env: NodeJS.ProcessEnv = {}): string | undefined {
  const ancestors = chain.map((command, i) => ({ parentPid: 101 + i, argv: command.split(' ') }))
  return describeSupervisorConflict({
    pid: 99,
    starterPid: 100,
    env,
    readProcess: (pid) => ancestors[pid - 100],
  })
}

test('describeSupervisorConflict: finds a supervisor, also through wrappers', async (t) => {
  const restarts: Record<string, string[]> = {
    runsv: ['runsv preforkd'],
    nodemon: ['sh -c preforkd --handler h.js', 'node /app/node_modules/.bin/nodemon'],
    PM2: ['npm start', 'PM2 v6.0.8: God Daemon (/home/app/.pm2)'],
    supervisord: ['/usr/bin/python3 /usr/bin/supervisord -n'],
    's6-supervise': ['/bin/sh -e ./run', 's6-supervise web'],
  }
  for (const [name, chain] of Object.entries(restarts)) {
    t.equal(
      conflictFor(chain),
      `${name} would start a second server; stop the server and start it again, or start with --upgrade to allow it anyway`,
    )
  }
  t.match(
    conflictFor(['/sbin/docker-init -- preforkd']),
    /^docker-init would exit with this process; /,
  )
})

test('describeSupervisorConflict: a server started by hand may upgrade, whatever is above the shell', async (t) => {
  for (const chain of [
    ['-bash', 'sshd: me@pts/0', 'runsv sshd'],
    ['bash -l', 'docker-init -- bash'],
    ['npm exec preforkd --handler h.mjs', '-zsh', 'tmux'],
    ['sh -c preforkd', 'node /app/deploy.js'],
    ['/sbin/init'],
    ['python3'],
    [],
  ]) {
    t.equal(conflictFor(chain), undefined, chain.join(' <- '))
  }
})

test('describeSupervisorConflict: under systemd, an upgrade needs NOTIFY_SOCKET', async (t) => {
  const env = { SYSTEMD_EXEC_PID: '99' }
  t.match(conflictFor(['/sbin/init'], env), /Type=notify/)
  t.equal(conflictFor(['/sbin/init'], { ...env, NOTIFY_SOCKET: '/run/notify' }), undefined)
  // Every login shell inherits this variable from the service that started it.
  t.equal(conflictFor(['-bash'], { SYSTEMD_EXEC_PID: '12' }), undefined)
})

test("readProcess: returns a process's parent and command line", async (t) => {
  const kid = spawn('cat', ['-u'])
  // At the `spawn` event, the kernel may not have set the command line yet.
  kid.stdin.write('up')
  await once(kid.stdout, 'data')
  t.same(readProcess(kid.pid as number), { parentPid: process.pid, argv: ['cat', '-u'] })
  kid.kill()
  await once(kid, 'exit')
  t.equal(readProcess(kid.pid as number), undefined)
})

test('describeSupervisorConflict: searches up to eight ancestors, and stops at one that is not a wrapper', async (t) => {
  const behindWrappers = (count: number) => [...new Array(count).fill('npm start'), 'tini']
  t.match(conflictFor(behindWrappers(7)), /^tini /)
  for (const chain of [behindWrappers(8), ['make run', 'tini'], ['vim tini'], ['node --x=/tini']]) {
    t.equal(conflictFor(chain), undefined, chain.join(' <- '))
  }
  t.match(conflictFor([], { PREFORKD_SUPERVISED: 'web', NOTIFY_SOCKET: '/n' }), /several servers/)
  const readProcess = () => ({ parentPid: 1, argv: ['tini'] })
  t.equal(
    describeSupervisorConflict({ pid: 9, starterPid: undefined, env: {}, readProcess }),
    undefined,
  )
})

test('isRestartedBySigusr2: is true under nodemon only', async (t) => {
  for (const name of ['nodemon', 'forever']) {
    fakeFiles(t, {
      [`/proc/${process.ppid}/stat`]: '1 (node) S 0',
      [`/proc/${process.ppid}/cmdline`]: `node\0/bin/${name}.js\0`,
    })
    t.equal(isRestartedBySigusr2(), name === 'nodemon', name)
  }
})

test('readProcess: uses ps outside Linux', async (t) => {
  replaceProperties(t, childProcess, { execFileSync: () => '   12 npm  start\n' })
  const restore = replaceProperties(t, process, { platform: 'darwin' })
  const info = readProcess(13)
  restore()
  t.strictSame(info, { parentPid: 12, argv: ['npm', 'start'] })
})

test('describeSupervisorConflict: a server of a list is told to stop and start', async (t) => {
  const conflict = conflictFor([], { PREFORKD_SUPERVISED: 'web' })
  t.match(conflict, /has exited; stop the server and start it again$/)
})
