/** An exported function without parameters may be the app's `start()`, or a TCP handler. */

import { join } from 'node:path'
import { type Test, test } from 'tap'
import { CliRun, freePorts } from '../../support/harness/run.js'

const waiting = /^waiting for the app to listen.*--handler/
const exportPrefixes = { 'app.cjs': 'module.exports =', 'app.mjs': 'export default' }
const keepBusy = 'setInterval(() => {}, 60_000)'
const handler = "(...args) => void args[0].end('handler')"

/** Listens on SIGUSR2. */
const startSource = (parameter: string) => `
  async function start(${parameter}) {
    console.log('starts in ' + process.pid)
    ${keepBusy}
    await new Promise((resolve) => process.once('SIGUSR2', resolve))
    const { createServer } = await import('node:net')
    createServer((socket) => socket.end('app')).listen(process.env.PORT, () => console.log('is open'))
  }
  start();`

async function runApp(t: Test, name: string, source: string, ...flags: string[]) {
  const file = join(t.testdir({ [name]: source }), name)
  return new CliRun(t, ['--kids', '1', ...flags, file], { env: { PORT: `${await freePorts()}` } })
}

async function finishStart(run: CliRun, count = 1): Promise<void> {
  const { msg } = await run.logged(/^starts in/, count)
  process.kill(Number(msg.split(' ').at(-1)), 'SIGUSR2')
  await run.logged(/^is open/, count)
}

test('exported function', async (t) => {
  t.jobs = 3
  for (const flags of [[], ['--ready-timeout', '9s']]) {
    void t.test(`exported handler: is served beside a busy event loop [${flags}]`, async (t) => {
      const run = await runApp(t, 'app.cjs', `${keepBusy}; module.exports = ${handler}`, ...flags)
      await run.ready()
      t.equal(await run.exchange(), 'handler')
      await run.stop(t)
    })
  }

  for (const [name, prefix] of Object.entries(exportPrefixes)) {
    void t.test(`exported start(): runs once in each kid of ${name}`, async (t) => {
      const run = await runApp(t, name, `${startSource('')} ${prefix} start`)
      await run.logged(waiting)
      await finishStart(run)
      await run.ready()
      run.signal('SIGHUP')
      await run.logged(/^waiting for the app to listen.*listens itself/)
      t.equal(await run.exchange(), 'app')
      await finishStart(run, 2)
      await run.logged(/^reloaded/)
      t.equal(await run.exchange(), 'app')
      await run.stop(t)
      t.equal(run.lines(/^starts in/).length, 2)
      t.strictSame(run.lines(/^serves /), [])
    })

    void t.test(
      `exported handler: is served when the event loop of ${name} is empty`,
      async (t) => {
        const logIfLate = "setTimeout(() => console.log('is late'), 9_900).unref()"
        const source = `${logIfLate}; ${prefix} ${handler}`
        const run = await runApp(t, name, source)
        t.match((await run.logged(/^(is late|serves )/)).msg, /^serves /)
        await run.ready()
        t.equal(await run.exchange(), 'handler')
        await run.stop(t)
      },
    )
  }

  void t.test('exported start(): a stop ends the wait for listen()', async (t) => {
    const run = await runApp(t, 'app.mjs', `${startSource('')} export default start`)
    await run.logged(waiting)
    await run.stop(t)
    t.strictSame(run.lines(/^serves /), [])
  })

  void t.test('exported start(options): gets no clients once the app listens', async (t) => {
    const run = await runApp(t, 'app.mjs', `${startSource('options')} export default start`)
    await run.ready()
    await finishStart(run)
    t.equal(await run.exchange(), 'app')
    t.strictSame(run.lines(waiting), [])
    await run.stop(t)
  })
})
