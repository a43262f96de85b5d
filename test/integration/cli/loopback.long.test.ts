/** A release that asks for loopback is never public. 127.0.0.2 stands for the outside. */

import { test } from 'tap'
import { waitUntil } from '../../support/harness/processes.js'
import { type AppSite, inWorker, startSite } from './app-releases.js'

const outside = '127.0.0.2'
const publicApp = "open(port, '0.0.0.0')"
/** Opens the port in each way that reaches the parent differently. */
const openers: Record<string, (call: string) => string> = {
  'an app': (call) => call,
  'an app that listens after it is up': (call) => `open(other); setTimeout(() => ${call}, 1_500)`,
  'a cluster worker': inWorker,
}

/** Runs a command while a client asks from the outside. Returns also the answers that it got. */
async function commandWithOutsider(site: AppSite, ...command: string[]) {
  const answers = new Set<string>()
  const run = site.startCommand(...command)
  await waitUntil(async () => {
    answers.add(await site.ask(site.port, outside))
    return run.exit !== undefined
  }, 'the command to end')
  return { code: await run.ended, stderr: run.stderr, answers }
}

test('loopback', async (t) => {
  t.jobs = 4

  for (const [name, wrap] of Object.entries(openers))
    void t.test(`loopback: one copy of ${name} moves in both directions`, async (t) => {
      const site = await startSite(t, wrap(publicApp), ['--single'])
      await site.waitForAnswer('old', site.port, outside)
      site.deploy('private', wrap('open(port)'))
      const { code, answers } = await commandWithOutsider(site, 'reload')
      t.equal(code, 0)
      t.notOk(answers.has('private'), 'the outside never gets an answer of the new release')
      await site.waitForAnswer('private')
      t.equal(await site.ask(site.port, outside), 'refused')
      const listenCount = name.includes('after') ? 2 : 1
      t.equal(site.run.lines(/^private listens/).length, listenCount, 'the app starts only once')
      site.deploy('public', wrap(publicApp))
      t.match(await site.command('reload'), { code: 0 })
      await site.waitForAnswer('public', site.port, outside)
      await site.stop()
    })

  for (const [name, wrap, flags, command] of [
    ['a pool', String, ['--kids', '2'], 'reload'],
    ['a unit', inWorker, ['--kids', '1'], 'reload'],
    ['one copy', String, ['--single', '--upgrade', 'on'], 'upgrade'],
  ] as const)
    void t.test(`loopback: the ${command} of ${name} fails, and says why`, async (t) => {
      const site = await startSite(t, wrap(publicApp), flags)
      site.deploy('private', wrap('open(port)'))
      const { answers, ...result } = await commandWithOutsider(site, command)
      t.match(result, {
        code: 1,
        stderr: /public port: .*0\.0\.0\.0.*stop the server and start it/,
      })
      t.strictSame([...answers], ['old'])
      await site.stop()
    })

  void t.test('loopback: a pool whose kids have all died moves', async (t) => {
    const site = await startSite(t, publicApp, ['--kids', '2', '--pin-release', 'off'])
    site.deploy('private', 'open(port)')
    for (const pid of site.run.kids) process.kill(pid, 'SIGKILL')
    await site.run.logged(/^private listens/, 2)
    await site.waitForAnswer('private')
    t.equal(await site.ask(site.port, outside), 'refused')
    await site.stop()
  })

  for (const flags of [['--single'], ['--kids', '2']])
    void t.test(`loopback: probes move nothing, and fail no reload [${flags}]`, async (t) => {
      const code = `async function probe() {
          const server = open(port)
          await require('node:events').once(server, 'listening')
          await new Promise((resolve) => server.close(resolve))
        }
        open(other)
        probe().then(() => setTimeout(() => probe().then(() => ${publicApp}), 1_500))`
      const site = await startSite(t, `open(other); ${publicApp}`, flags)
      site.deploy('new', code)
      const { answers, ...result } = await commandWithOutsider(site, 'reload')
      t.match(result, { code: 0 })
      await site.waitForAnswer('new', site.port, outside)
      t.strictSame(
        [...answers].filter((each) => !/^(old|new)$/.test(each)),
        [],
        'nobody is reset',
      )
      await site.stop()
    })

  void t.test('loopback: the option listen keeps an app public on purpose', async (t) => {
    const site = await startSite(t, 'open(port)', ['--single', '--listen', '0.0.0.0:PORT'])
    site.deploy('new', 'open(port)')
    t.match(await site.command('reload'), { code: 0 })
    t.equal(await site.ask(site.port, outside), 'new')
    await site.stop()
  })
})
