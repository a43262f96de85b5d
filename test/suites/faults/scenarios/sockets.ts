/** Group G: Unix socket paths that are taken, contended, or unlinked. */

import assert from 'node:assert/strict'
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { createServer } from 'node:net'
import { isAlive, letTimePass, signal, waitUntil } from '../../../support/harness/processes.js'
import { concurrentChanges } from '../concurrent-change.js'
import type { Row } from '../row.js'
import { skipIfNeverStarts, skipReloadAndUpgrade } from '../skip-reasons.js'

/**
 * The number of concurrent starts. The fault matrix specifies 50, but each takes half a second of
 * CPU.
 */
const concurrentStarts = 6

export const unixSocketRows: readonly Row[] = [
  {
    number: 79,
    group: 'G',
    fault: 'several servers start at once on the same Unix socket path',
    inject: `${concurrentStarts} concurrent starts, on a path that a dead server left behind`,
    repeats: 5,
    async run(testBed) {
      const path = testBed.path('s')
      const deadServer = await testBed.startCli(['--listen', `unix:${path}`, '--kids', '1'], {
        allowedExits: ['SIGKILL'],
      })
      await signal(deadServer.pid, 'SIGKILL')
      const servers = Array.from({ length: concurrentStarts }, () =>
        testBed.launch({ args: ['--listen', `unix:${path}`, '--kids', '1'], allowedExits: [4] }),
      )
      const isDecided = () =>
        servers.every(
          ({ exit, log }) => exit !== undefined || log.some(({ msg }) => /^ready/.test(msg)),
        )
      await waitUntil(isDecided, 'all to be ready or to have ended', 60_000)
      const winners = servers.filter(({ exit }) => exit === undefined)
      assert.equal(winners.length, 1, 'exactly one server gets the path')
      assert.equal(await winners[0]?.client().ended, 'ok')
    },
  },
  {
    number: 80,
    group: 'G',
    fault: 'the path of a Unix socket is taken, or too long',
    inject: 'a symbolic link, a file, a directory, 108 bytes, a running server',
    skipColumns: skipIfNeverStarts,
    async run(testBed) {
      const path = testBed.path('s')
      const listenArgs = ['--listen', `unix:${path}`]
      const linkTarget = testBed.path('target')
      symlinkSync(linkTarget, path)
      await testBed.assertStartFails(listenArgs, [4], /cannot listen/)
      assert.ok(
        lstatSync(path).isSymbolicLink() && !existsSync(linkTarget),
        'the symlink still exists, and its target was not created',
      )
      rmSync(path)
      writeFileSync(path, 'precious')
      await testBed.assertStartFails(listenArgs, [4], /cannot listen/)
      assert.equal(readFileSync(path, 'utf8'), 'precious')
      rmSync(path)
      mkdirSync(path)
      await testBed.assertStartFails(listenArgs, [4], /cannot listen/)
      await testBed.assertStartFails(['--listen', `unix:/${'x'.repeat(107)}`], [4], /too long|107/)
      rmSync(path, { recursive: true })
      const runningServer = createServer().listen(path)
      await new Promise((resolve) => runningServer.once('listening', resolve))
      await testBed.assertStartFails(listenArgs, [4], /cannot listen/)
      assert.ok(lstatSync(path).isSocket(), 'it is a socket')
      runningServer.close()
    },
  },
  {
    number: 81,
    group: 'G',
    fault: "the socket's path has been replaced when the server stops",
    inject: 'the socket renamed away, and a file in its place',
    async run(testBed) {
      const path = testBed.path('s')
      const server = await testBed.startCli(['--listen', `unix:${path}`, '--kids', '1'])
      assert.equal(await server.client().ended, 'ok')
      renameSync(path, testBed.path('elsewhere'))
      writeFileSync(path, 'precious')
      await server.stop()
      assert.equal(readFileSync(path, 'utf8'), 'precious')
    },
  },
  ...(['reload', 'upgrade'] as const).map(
    (change): Row => ({
      number: 120,
      group: 'G',
      part: change,
      fault: 'the socket file is removed',
      inject: 'rm while a client is served and another waits; then HUP or USR2',
      skipColumns: skipReloadAndUpgrade,
      async run(testBed) {
        const path = testBed.path('s')
        const fileGoneLog =
          /^the file of unix:\S+ has gone, so no client can connect: reload to recreate it$/
        const flags = ['--kids', '1', '--ready-timeout', '1m']
        const server = await testBed.startCli(['--listen', `unix:${path}`, ...flags])
        const [old = 0] = server.kids
        const heldClient = server.client('keep')
        await waitUntil(() => testBed.servedClients().length > 0, 'the connection to be accepted')
        const waitingClient = server.client()
        await waitingClient.connected
        rmSync(path)
        await server.logged(fileGoneLog)
        assert.equal(await server.client().ended, 'refused')
        testBed.expectFailures(1, 'there is no file')
        server.signal(concurrentChanges[change].signal)
        heldClient.release()
        assert.equal(
          await waitingClient.servedBy(),
          old,
          'the old kid serves the client that waited at the old socket',
        )
        await waitUntil(() => existsSync(path) && !isAlive(old), 'another socket and another kid')
        if (change === 'reload') {
          rmSync(path)
          writeFileSync(path, '')
          await server.logged(fileGoneLog, 2)
          server.signal('SIGHUP')
          await server.logged(/^cannot listen on unix:.* is not a socket/)
          rmSync(path)
          server.signal('SIGHUP')
          // The file exists a moment before the socket listens.
          await server.logged(/^listens at unix:\S+ again$/, 2)
        }
        const logCount = server.lines(fileGoneLog).length
        const lastClient = server.client('keep')
        await waitUntil(() => testBed.servedClients().length === 3, 'a client')
        server.signal('SIGTERM')
        // Wait longer than the interval at which the parent checks for the file.
        await waitUntil(() => !existsSync(path), 'the file to go').then(() => letTimePass(1_200))
        lastClient.release()
        assert.equal(await lastClient.ended, 'ok')
        await server.stop()
        assert.equal(
          server.lines(fileGoneLog).length,
          logCount,
          'a stop does not report the file as missing',
        )
      },
    }),
  ),
]
