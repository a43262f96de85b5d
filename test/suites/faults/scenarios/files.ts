/** Group G: pid and log files of the wrong type, full disks, and deleted files. */

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { linkSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { Client } from '../../../support/clients/tcp.js'
import { idleKidFds, listOpenFds, signal, waitUntil } from '../../../support/harness/processes.js'
import { fixture, TestProcess } from '../../../support/harness/test-process.js'
import type { Row } from '../row.js'
import { skipIfLogUnread, skipIfNeverStarts } from '../skip-reasons.js'

export const fileRows: readonly Row[] = [
  {
    number: 82,
    group: 'G',
    fault: 'the pid file or log file is not a plain file',
    inject: 'symbolic link, FIFO, hard link, directory',
    skipColumns: skipIfNeverStarts,
    async run(testBed) {
      const target = testBed.path('target')
      writeFileSync(target, 'precious')
      const fileKinds: [string, (path: string) => void][] = [
        ['link', (path) => symlinkSync(target, path)],
        ['fifo', (path) => execFileSync('mkfifo', [path])],
        ['hard', (path) => linkSync(target, path)],
        ['directory', (path) => mkdirSync(path)],
      ]
      for (const flag of ['--log-file', '--pid-file']) {
        for (const [name, create] of fileKinds) {
          const path = testBed.path(name)
          create(path)
          await testBed.assertStartFails(
            [flag, path],
            [2],
            /cannot be used|is not|it is|pidFile|logFile/,
          )
          rmSync(path, { recursive: true })
          assert.equal(readFileSync(target, 'utf8'), 'precious', `${flag} ${name}`)
        }
      }
    },
  },
  {
    number: 112,
    group: 'G',
    fault: 'a user with read-only access locks the pid file',
    inject: 'flock and a shared lock on the file that a dead server left behind',
    needs: ['python3'],
    async run(testBed) {
      const path = testBed.path('p.pid')
      const deadServer = await testBed.startCli(['--kids', '1', '--pid-file', path], {
        allowedExits: ['SIGKILL'],
      })
      await signal(deadServer.pid, 'SIGKILL')
      const program = [
        'import fcntl, signal, sys',
        'file = open(sys.argv[1])',
        'fcntl.flock(file, fcntl.LOCK_EX)',
        'fcntl.lockf(file, fcntl.LOCK_SH)',
        'print("locked", flush=True)',
        'signal.pause()',
      ]
      const reader = new TestProcess(['python3', '-c', program.join('\n'), path])
      testBed.finally(() => reader.killAll())
      await reader.waitForOutput('locked\n')
      const server = await testBed.startCli(['--kids', '1', '--pid-file', path])
      assert.equal(readFileSync(path, 'utf8'), `${server.pid}\n`)
    },
  },
  {
    number: 113,
    group: 'G',
    fault: 'a forged upgrade handover in the environment',
    inject: 'PREFORKD_BEQUEST=[1]',
    skipColumns: skipIfNeverStarts,
    async run(testBed) {
      const errorPattern = /PREFORKD_BEQUEST is set, but not by preforkd: unset it/
      await testBed.assertStartFails([], [2], errorPattern, { env: { PREFORKD_BEQUEST: '[1]' } })
    },
  },
  {
    number: 83,
    group: 'G',
    fault: 'the disk with the log is full',
    inject: 'a file system of 4 KiB',
    needs: ['root'],
    skipColumns: {
      ...skipIfLogUnread,
      TLS: 'the test cannot read the listen address from the log',
      program: 'a program has no kid.log',
    },
    async run(testBed) {
      const disk = testBed.path('disk')
      mkdirSync(disk)
      execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=4k', 'tmpfs', disk])
      testBed.finally(() => execFileSync('umount', ['-l', disk]))
      // The log goes to the file, so the test cannot read the address from it. Use a known path.
      const path = testBed.path('s')
      const server = testBed.launch({
        options: {
          kids: 1,
          listen: `unix:${path}`,
          logFile: `${disk}/log`,
          logLevel: 'trace',
          handler: fixture('handlers/logs.js'),
        },
        outOfService: true,
      })
      await server.waitForEvent('idle')
      for (let i = 0; i < 100; i++) {
        const client = new Client({ kind: 'unix', name: '', path })
        assert.equal((await client.outcome).result, 'ok')
      }
      const { counters } = await server.waitForStatus(
        ({ counters }) => counters.logDropped > 0,
        'loss',
      )
      testBed.figures['log lines dropped'] = counters.logDropped
    },
  },
  {
    number: 84,
    group: 'G',
    fault: 'the handler and the working directory are removed',
    inject: 'rm -r while it runs, and a kid that is killed',
    skipColumns: {
      reload: 'there is nothing left to load',
      upgrade: 'there is nothing left to load',
    },
    async run(testBed) {
      const home = testBed.path('home')
      mkdirSync(home)
      const handlerSource = readFileSync(new URL('../handler.js', import.meta.url), 'utf8')
      writeFileSync(`${home}/h.mjs`, handlerSource)
      const server = await testBed.startCli(['--kids', '2', '--handler', `${home}/h.mjs`], {
        cwd: home,
      })
      const [victim = 0, other = 0] = server.kids
      rmSync(home, { recursive: true })
      assert.equal(await server.client().ended, 'ok')
      await signal(victim, 'SIGKILL')
      // Its replacements cannot come up, so the parent must back off instead of respawning in a
      // tight loop.
      await server.logged(/pausing spawns/, 1, 20_000)
      assert.equal(await server.client().servedBy(), other)
      const attemptCount = server.lines(/ended with exit code/).length
      assert.ok(attemptCount <= 20, `tried ${attemptCount} times`)
    },
  },
  {
    number: 85,
    group: 'G',
    fault: 'the parent is started with fds 0 and 1 closed, and 200 stray fds open',
    inject: 'bash closes and opens them before exec; a foreign kid',
    skipColumns: skipIfNeverStarts,
    async run(testBed) {
      const openStrayFdsScript = 'for i in {20..219}; do eval "exec $i</dev/null"; done'
      const server = testBed.launch({
        args: ['--kid', 'sleep 60', '--kids', '1', '--ready-timeout', '30s'],
        prefix: ['bash', '-c', `${openStrayFdsScript}; exec "$@" 0<&- 1>&-`, 'bash'],
        outOfService: true,
        unfinished: true,
      })
      const isSleep = (pid: number) => readFileSync(`/proc/${pid}/comm`, 'latin1') === 'sleep\n'
      await waitUntil(() => server.kids.some(isSleep), 'a kid')
      const [kid = 0] = server.kids
      assert.ok(listOpenFds(server.pid).includes('219 -> /dev/null'), 'the parent has the stray fd')
      const openFds = listOpenFds(kid)
      assert.equal(openFds.length, idleKidFds.length, openFds.join(', '))
      for (const [at, pattern] of idleKidFds.entries()) assert.match(openFds[at] as string, pattern)
      await server.stop(false)
    },
  },
]
