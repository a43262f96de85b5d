/** One copy of an app keeps serving until its earlier work has ended, and only then drains. */

import { type Test, test } from 'tap'
import { pollUntil } from '../../support/clients/admin.js'
import { Connection, sendRequest } from '../../support/clients/http.js'
import { Traffic } from '../../support/clients/traffic.js'
import { DeployDirectory, ServerUnderLoad } from '../../support/harness/deploy.js'
import { signal, waitForNewParent, waitUntil } from '../../support/harness/processes.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'
import { startSite } from './app-releases.js'
import { type OneCopySite, oneCopyApp, startOneCopy } from './one-copy-site.js'

/** No test reaches this timeout, so a wait that ends has ended for another reason. */
const endlessWait = ['--leave-timeout', '10m']

const waitForDrain = ({ controlPath }: OneCopySite) =>
  pollUntil(controlPath, '/status', ({ states }) => states.leaving > 0)

/** Asserts that the old release serves during a slow request, and the new one after it. */
async function assertServesDuringChange(t: Test, command: string, workerCount = 0): Promise<void> {
  const site = await startOneCopy(t, endlessWait, workerCount)
  const { response } = await site.hold()
  const change = site.startCommand(command)
  const notice = /kid \d waits for a request \(in progress: GET \/hold.*\); the app keeps serving/
  await change.waitForOutput('the app keeps serving')
  t.match(change.stderr, notice, 'the command')
  t.match((await site.command('status')).stdout, notice, 'the status')
  t.match(await site.run.logged(notice), { event: 'kid.predraining' })
  t.equal(await site.ask(), 'old')
  site.release()
  t.match(await response, { status: 200, text: 'old' })
  t.equal(await change.end(t), 0)
  t.equal(await site.ask(), 'new')
  t.notMatch((await site.command('status')).stdout, 'waits for')
  await site.end(2)
}

/** Asserts that `command` drains the kid, while `first`, if any, waits for a request. */
async function assertDrainsAtOnce(t: Test, first: string | undefined, command: string) {
  const site = await startOneCopy(t, endlessWait)
  const { response } = await site.hold()
  const firstRun = first === undefined ? undefined : site.startCommand(first)
  if (firstRun !== undefined) await site.waitForPredrain()
  const run = site.startCommand(...command.split(' '))
  t.equal((await waitForDrain(site)).predrain, undefined)
  site.release()
  t.match(await response, { status: 200, text: 'old' })
  t.equal(await run.end(t), 0)
  await firstRun?.end(t)
  if (command === 'stop') t.equal(await site.run.end(t), 0)
  else await site.end(first === undefined ? 2 : 3)
}

const tests: Record<string, (t: Test) => Promise<void>> = {
  'a reload serves during a slow request, and names it': (t) =>
    assertServesDuringChange(t, 'reload'),
  'an upgrade serves during a slow request, and names it': (t) =>
    assertServesDuringChange(t, 'upgrade'),
  'an app that forks serves during the wait of a reload': (t) =>
    assertServesDuringChange(t, 'reload', 2),

  'maxAge serves during a slow request': async (t) => {
    const site = await startOneCopy(t, [...endlessWait, '--max-age', '2s'])
    const { response } = await site.hold()
    await site.waitForPredrain()
    const copyCount = site.countCopies()
    t.equal(await site.ask(), 'old')
    t.equal(site.countCopies(), copyCount)
    site.release()
    t.equal((await response).status, 200)
    await site.run.logged(/leaves: maxAge/)
    await site.stop()
  },

  'the notice about a TCP client advises a SIGTERM listener': async (t) => {
    const heartbeat = `require('node:net').createServer((socket) => {
      const timer = setInterval(() => socket.write('beat'), 50)
      socket.on('error', () => {}).on('close', () => clearInterval(timer)).resume()
    }).listen(port, '127.0.0.1')`
    const site = await startSite(t, heartbeat, [...endlessWait, '--reload-check', 'off'])
    const client = site.run.client({ timeout: Number.POSITIVE_INFINITY })
    await client.waitFor(/beat/)
    const reload = site.startCommand('reload')
    await reload.waitForOutput('--force')
    t.match(reload.stderr, /kid 1 waits for a TCP client; .*; a SIGTERM listener can close/)
    await client.drop()
    t.equal(await reload.end(t), 0)
    await site.stop()
  },

  'reload --force does not wait': (t) => assertDrainsAtOnce(t, undefined, 'reload --force'),
  'upgrade --force does not wait': (t) => assertDrainsAtOnce(t, undefined, 'upgrade --force'),
  'reload --force ends a wait': (t) => assertDrainsAtOnce(t, 'reload', 'reload --force'),
  'upgrade --force ends a wait': (t) => assertDrainsAtOnce(t, 'reload', 'upgrade --force'),
  'reload --force ends the wait of an upgrade that is queued before it': async (t) => {
    const site = await startOneCopy(t, endlessWait)
    await site.hold()
    const commands = [site.startCommand('reload')]
    await site.waitForPredrain()
    commands.push(site.startCommand('upgrade'))
    await site.run.logged(/^upgrade: waiting/)
    commands.push(site.startCommand('reload', '--force'))
    await waitForDrain(site)
    // The second copy accepts this request from the backlog.
    const connection = new Connection(site.port)
    const response = connection.request('/hang')
    site.release()
    await site.run.logged(/^holding/, 2)
    t.equal((await waitForDrain(site)).predrain, undefined)
    connection.disconnect()
    await Promise.all([response, ...commands.map(({ ended }) => ended)])
    await site.end(3)
  },
  'a stop ends the wait of a reload': (t) => assertDrainsAtOnce(t, 'reload', 'stop'),
  'a stop ends the wait of an upgrade': (t) => assertDrainsAtOnce(t, 'upgrade', 'stop'),

  'a stop in a wait logs each request that it cuts only once': async (t) => {
    const site = await startOneCopy(t, ['--leave-timeout', '8s'])
    const held = []
    for (let i = 0; i < 10; i++) held.push((await site.hold('/hang')).response)
    const reload = site.startCommand('reload')
    await site.waitForPredrain()
    site.run.signal('SIGTERM')
    await Promise.all([...held, reload.ended, site.run.ended])
    const counts = site.run
      .lines(/^the shutdown is out of time/)
      .map((line) => /(\d+) open/.exec(line)?.[1])
    t.strictSame(counts, ['10'])
  },

  'a rollback gives the current release no further client': async (t) => {
    const site = await startOneCopy(t, endlessWait)
    t.match(await site.command('reload'), { code: 0 })
    await site.hold()
    const rollback = site.startCommand('rollback')
    await waitForDrain(site)
    const answer = site.ask()
    site.release()
    t.equal(await answer, 'old')
    t.equal(await rollback.end(t), 0)
    await site.end(3)
  },

  'a rollback ends a wait': async (t) => {
    const site = await startOneCopy(t, endlessWait)
    await site.hold()
    const reload = site.startCommand('reload')
    await site.waitForPredrain()
    const rollback = site.startCommand('rollback')
    await waitForDrain(site)
    site.release()
    t.strictSame([await reload.end(t), await rollback.end(t)], [0, 0])
    t.equal(await site.ask(), 'old')
    await site.end(3)
  },

  'a handler gets its signal at once': async (t) => {
    const deploy = new DeployDirectory(
      t,
      `export default (socket, kid) => new Promise((resolve) => {
        console.log('holding')
        kid.signal.addEventListener('abort', () => socket.end('bye', resolve))
      })`,
    )
    const flags = ['--handler', deploy.handler, '--single', '--reload-check', 'off', ...endlessWait]
    const server = await ServerUnderLoad.ready(t, flags)
    const answer = server.ask()
    await server.waitForLog(/^holding/)
    server.signal('SIGHUP')
    t.equal(await answer, 'bye')
    await server.waitForLog(/^reloaded: /)
    await server.end(t)
  },

  'with overload abrupt, the clients that wait for the successor are not shed': async (t) => {
    const site = await startOneCopy(t, [...endlessWait, '--overload', 'abrupt'])
    await site.hold()
    const clients = [1, 2, 3].map(() => new Traffic(site.port))
    t.teardown(() => Promise.all(clients.map((client) => client.stop())))
    const reload = site.startCommand('reload')
    await site.waitForPredrain()
    site.release()
    t.equal(await reload.end(t), 0)
    await clients[0]?.next()
    for (const client of clients) await client.stop()
    t.strictSame([...new Set(clients.flatMap(({ texts }) => texts))], ['old', 'new'])
    await site.end(2)
  },

  'only the new parent replaces a kid that crashes in the wait of an upgrade': async (t) => {
    const site = await startOneCopy(t, endlessWait)
    await site.hold('/crash')
    const upgrade = site.startCommand('upgrade')
    await site.waitForPredrain()
    site.release()
    t.equal(await upgrade.end(t), 0)
    t.equal(await site.ask(), 'new')
    await site.end(2)
  },

  'after an upgrade that fails in the wait, a fresh kid keeps connections alive': async (t) => {
    const site = await startOneCopy(t, endlessWait)
    const { response } = await site.hold()
    const upgrade = site.startCommand('upgrade')
    await site.waitForPredrain()
    await signal(await waitForNewParent(site.run.pid), 'SIGKILL')
    t.equal(await upgrade.end(t), 1)
    t.equal(await site.ask(), 'old')
    site.release()
    t.equal((await response).status, 200)
    await waitUntil(() => site.countCopies() === 2, 'a fresh kid')
    const connection = new Connection(site.port)
    t.match(await connection.request('/'), { text: 'old', headers: { connection: 'keep-alive' } })
    await connection.disconnect()
    await site.end(2)
  },

  'a release that crashes just after its listen() fails the reload': async (t) => {
    const site = await startOneCopy(t)
    site.deploy('crashes', "open(port).on('listening', () => setTimeout(process.exit, 30, 1))")
    t.match(await site.command('reload'), { code: 1, stderr: /reload failed/ })
    site.deploy('fixed', oneCopyApp('fixed'))
    t.match(await site.command('reload'), { code: 0 })
    await site.stop()
  },
}

test('predrain', async (t) => {
  t.jobs = 4
  await Promise.all(Object.entries(tests).map(([title, run]) => t.test(`predrain: ${title}`, run)))
})

test('predrain in real time', async (t) => {
  useRealTimeScale(t)
  t.jobs = 2

  void t.test('predrain: a blocked kid drains without a wait', async (t) => {
    const site = await startOneCopy(t, endlessWait)
    const { response } = await site.hold('/block')
    const reload = site.startCommand('reload')
    await waitForDrain(site)
    site.release()
    t.equal((await response).status, 200)
    t.equal(await reload.end(t), 0)
    await site.end(2)
  })

  // The wait is longer than the 10 s after which an upgrade counts as slow.
  void t.test('predrain: an upgrade outlasts a request that never ends', async (t) => {
    const site = await startOneCopy(t, ['--leave-timeout', '11s'])
    const { response } = await site.hold('/hang')
    const upgrade = site.startCommand('upgrade')
    await site.run.logged(/the app keeps serving/, 2)
    t.match(await sendRequest(site.port), { text: 'old' })
    t.equal(await upgrade.end(t), 0)
    t.ok((await response).failed, 'the request is cut')
    t.notMatch(upgrade.stderr, 'not up yet')
    await site.end(2)
  })
})
