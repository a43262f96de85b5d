/** A reload or an upgrade succeeds only once the new release has the ports of the old kids. */

import { writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'tap'
import { Client } from '../../support/clients/tcp.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { waitUntil, withTimeout } from '../../support/harness/processes.js'
import { withServer } from '../../support/harness/test-server.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'
import { inWorker, keepsRunning, startSite } from './app-releases.js'

// The warning comes after 10 s.
useRealTimeScale()

const both = 'open(other); open(port)'
const lacksMain = `open(other); ${keepsRunning}`
const migrates = 'open(other); whenReleased(() => open(port))'
const pool = ['--kids', '2']
const single = ['--single']
const listed = ['--listen', '127.0.0.1:OTHER', '--listen', '127.0.0.1:PORT']
const upgrades = ['--upgrade', 'on']
const namesPort = (port: number) => new RegExp(`port ${port}\\b.*--force`)

test('required ports', async (t) => {
  t.jobs = 5

  for (const [name, command, flags, old, next] of [
    ['its event loop is empty', 'reload', pool, both, 'open(other)'],
    ['its event loop is empty', 'upgrade', pool, both, 'open(other)'],
    ['both ports are in listen', 'reload', [...pool, ...listed], both, 'open(other)'],
    ['it has opened a new port instead', 'reload', pool, 'open(port)', 'open(other)'],
    ['it forks', 'reload', [...pool, '--ready-timeout', '8s'], inWorker(both), inWorker(lacksMain)],
    [
      'it forks',
      'upgrade',
      [...pool, '--ready-timeout', '8s'],
      inWorker(both),
      inWorker(lacksMain),
    ],
    ['it was one copy', 'upgrade', [...single, '--ready-timeout', '8s'], both, lacksMain],
  ] as const)
    void t.test(`${command}: fails without a port of the old release: ${name}`, async (t) => {
      const site = await startSite(t, old, [...flags, ...upgrades])
      site.deploy('new', next)
      const { code, stderr } = await site.command(command)
      t.equal(code, 1)
      t.match(stderr.trimEnd().split('\n').at(-1), namesPort(site.port))
      t.equal(await site.ask(), 'old')
      await site.stop()
    })

  void t.test('reload: fails without a Unix socket of the old release', async (t) => {
    const site = await startSite(
      t,
      "open(port); require('http').createServer().listen(socketPath)",
      pool,
    )
    site.deploy('same', "require('http').createServer().listen(socketPath); open(port)")
    t.match(await site.command('reload'), { code: 0 })
    site.deploy('new', 'open(port)')
    t.match(await site.command('reload'), { code: 1, stderr: /not opened \S+app\.sock, .*--force/ })
    await site.stop()
  })

  for (const flags of [pool, single])
    for (const command of ['reload', 'upgrade']) {
      void t.test(`${command}: --force ends the wait for a port [${flags}]`, async (t) => {
        const site = await startSite(t, both, [...flags, ...upgrades])
        site.deploy('new', lacksMain)
        const first = site.startCommand(command)
        await first.waitForOutput('--force')
        t.match(first.stdout + first.stderr, namesPort(site.port))
        for (const _ of command === 'upgrade' ? [1, 2, 3] : [])
          t.equal(JSON.parse((await site.command('status', '--json')).stdout).pid, site.run.pid)
        t.equal(await site.ask(site.other), flags === pool ? 'old' : 'new')
        t.equal(first.exit, undefined, 'the command does not give up by itself')
        t.match(await site.command(command, '--force'), { code: 0 })
        t.equal(await first.ended, 1)
        await site.waitForAnswer('new', site.other)
        t.match(await site.command('reload'), { code: 0 }, 'the port is no longer required')
        await site.stop()
      })

      void t.test(`${command}: returns only when a slow port answers [${flags}]`, async (t) => {
        const site = await startSite(t, both, [...flags, ...upgrades])
        site.deploy('new', migrates)
        const run = site.startCommand(command)
        // One copy has no old kids to hold the command back, so give it time to return too early.
        if (flags === single) await run.waitForOutput('--force')
        else await site.run.logged(/^new listens/)
        t.strictSame(site.run.lines(/^reloaded|^upgrade: the new parent is up/), [])
        site.release()
        t.equal(await run.end(t), 0)
        await site.waitForAnswer('new')
        await site.stop()
      })
    }

  for (const flags of [[], listed])
    void t.test(
      `one copy: a second attempt fails too, and a rollback fixes it [${flags}]`,
      async (t) => {
        const site = await startSite(t, both, [...single, '--ready-timeout', '4s', ...flags])
        for (const name of ['first', 'second']) {
          site.deploy(name, lacksMain)
          t.match(await site.command('reload'), { code: 1, stderr: namesPort(site.port) })
          t.equal(await site.ask(site.other), name)
        }
        t.match(await site.command('rollback'), { code: 0 })
        await site.waitForAnswer('old')
        await site.stop()
      },
    )

  for (const [name, wrap] of [
    ['kid', String],
    ['unit', inWorker],
  ] as const)
    void t.test(
      `reload: the new ${name} serves what it has once the last old kid is gone`,
      async (t) => {
        const site = await startSite(t, wrap(both), ['--kids', '1', '--restart-delay', '1m'])
        const [oldKid] = site.run.kids
        site.deploy('new', wrap(lacksMain))
        const reload = site.startCommand('reload')
        await site.run.logged(/^new listens/)
        process.kill(oldKid as number, 'SIGKILL')
        await site.waitForAnswer('new', site.other)
        t.equal(reload.exit, undefined, 'the result still waits')
        await site.stop()
        t.equal(await reload.ended, 1)
      },
    )

  const ipv6Only = "require('http').createServer().listen({ port: 0, host: '::', ipv6Only: true })"
  for (const [command, name, random, fixed] of [
    ['reload', 'a fixed port is added before it', 'open(0)', ''],
    ['reload', 'the order changes', 'open(0)', 'open(port)'],
    ['reload', 'it has ipv6Only', ipv6Only, 'open(port)'],
    ['upgrade', 'the order changes', 'open(0)', 'open(port)'],
  ] as const)
    void t.test(`${command}: does not wait for a random port: ${name}`, async (t) => {
      const site = await startSite(t, `${random}; ${fixed}`, [...single, ...upgrades])
      site.deploy('new', `open(port); ${random}`)
      const { code, stdout, stderr } = await site.command(command)
      t.equal(code, 0)
      if (command === 'reload') t.match(stdout + stderr, /has not opened port \d+ so far/)
      t.equal(await site.ask(), 'new')
      await site.stop()
    })

  const inFirstKid = "open(port); if (process.env.NODE_APP_INSTANCE === '0') open(other)"
  for (const [name, flags, old, next, reloadFlags] of [
    ['only instance 0 has', pool, inFirstKid, inFirstKid, []],
    ['a canary lacks', ['--kids', '1'], inFirstKid, inFirstKid, ['--canary', '1s']],
    ['the app has never claimed', [...pool, ...listed], 'open(1)', 'open(2)', []],
    ['has another host now', pool, "open(port, '127.0.0.2')", 'open(port)', []],
    ['a server without the check drops', [...single, '--reload-check', 'off'], both, lacksMain, []],
  ] as const)
    void t.test(`reload: does not wait forever for a port that ${name}`, async (t) => {
      const site = await startSite(t, old, flags)
      site.deploy('new', next)
      t.match(await site.command('reload', ...reloadFlags), { code: 0 })
      await site.stop()
    })
})

withServer(
  'one copy: reload() and the event reload wait for the ports, while the new kid serves',
  (t) => {
    const app = join(shortTempDirectory(t), 'app.cjs')
    writeFileSync(app, "require('node:net').createServer().listen(__dirname + '/main.sock')")
    return { app, listen: 'program', single: 'on' }
  },
  async (t, { server }) => {
    const { path } = server.options.serves as { path: string }
    writeFileSync(
      path,
      `const { createServer } = require('node:net')
      createServer((socket) => {
        socket.end()
        createServer().listen(__dirname + '/main.sock')
      }).listen(__dirname + '/other.sock')`,
    )
    const seen: string[] = []
    server.on('reload', () => seen.push('event'))
    const reload = server.reload().then(() => seen.push('result'))
    await waitUntil(
      () =>
        server.status().kids.some(({ generation, state }) => generation === 2 && state === 'idle'),
      'the new kid',
    )
    seen.push('up')
    await new Client(join(dirname(path), 'other.sock')).outcome
    await withTimeout(reload, 'the reload')
    t.strictSame(seen, ['up', 'event', 'result'])
  },
)
