/** SIGINT stops a server gracefully, and `stopSignal` names the listeners that a drain calls. */

import { join } from 'node:path'
import { type Test, test } from 'tap'
import { startServer } from '../../support/harness/run.js'

/** Starts an app that needs 200 ms to save on each of `signals`. `more` is further code. */
function startApp(t: Test, signals: readonly string[], flags: readonly string[] = [], more = '') {
  const source = `${more}
    for (const name of ${JSON.stringify(signals)}) process.on(name, () => {
      console.log('got', name)
      setTimeout(() => { console.log('got saved'); process.exit() }, 200)
    })
    require('node:http').createServer().listen(0, '127.0.0.1')`
  const app = join(t.testdir({ 'app.cjs': source }), 'app.cjs')
  return startServer(t, ['--kids', '1', '--reload-check', 'off', ...flags, app])
}

const both = ['SIGTERM', 'SIGINT']
const sigintFlags = ['--stop-signal', 'SIGINT']

test("stop: calls the app's listeners of one signal, and waits for them", {
  jobs: 3,
}, async (t) => {
  for (const [signals, flags, sent, expected] of [
    [both, [], 'SIGINT', 'SIGINT'],
    [both, [], 'SIGTERM', 'SIGTERM'],
    [both, sigintFlags, 'SIGTERM', 'SIGINT'],
    [['SIGTERM'], [], 'SIGINT', 'SIGTERM'],
    [['SIGTERM'], sigintFlags, 'SIGTERM', 'SIGTERM'],
  ] as const)
    void t.test(`stop: ${sent} calls ${expected} of ${signals} with [${flags}]`, async (t) => {
      const run = await startApp(t, signals, flags)
      run.signal(sent)
      t.equal(await run.end(t), 0)
      t.strictSame(run.lines(/^got /), [`got ${expected}`, 'got saved'])
    })
})

test('stopSignal: a reload calls its listeners too, and none of the other signal', async (t) => {
  const run = await startApp(t, both, ['--stop-signal', 'sigint'])
  run.signal('SIGHUP')
  await run.logged(/^got saved/)
  t.strictSame(run.lines(/^got /), ['got SIGINT', 'got saved'])
  await run.stop(t)
})

test('stop: the SIGTERM listener stands in if only signal-exit listens for SIGINT', async (t) => {
  const run = await startApp(t, ['SIGTERM'], [], "require('signal-exit').onExit(() => {})")
  run.signal('SIGINT')
  t.equal(await run.end(t), 0)
  t.strictSame(run.lines(/^got /), ['got SIGTERM', 'got saved'])
})

test('stop: a SIGINT to the whole process tree, as from pm2, calls the listener once', async (t) => {
  // An interval, because the drain would wait for a timer before it called the listener again.
  const app = `let calls = 0
    process.on('SIGINT', () => {
      console.log('got call', ++calls)
      setInterval(() => process.exit(), 1_000)
    })`
  const run = await startApp(t, [], [], app)
  process.kill(run.kids[0] as number, 'SIGINT')
  run.signal('SIGINT')
  t.equal(await run.end(t), 0)
  t.strictSame(run.lines(/^got /), ['got call 1'])
})
