/** A leaking app under `leakGuard`: what its clients get, and what its operator is told. */

import { type Test, test } from 'tap'
import { ControlClient } from '../../../src/cli/ctl/client.js'
import { Traffic } from '../../support/clients/traffic.js'
import { defaultTimeoutMs, waitUntil } from '../../support/harness/processes.js'
import { fixture, startServer } from '../../support/harness/run.js'
import { socketPath } from '../../support/harness/test-server.js'
import { ctlOutput } from './ctl-output.js'

async function startLeaking(t: Test, args: string[]) {
  const path = socketPath(t)
  const app = ['--app', fixture('listening/leaks.cjs'), '--control', path]
  // The optimizing compilers may inline the leaking function, and then its caller is named.
  const run = await startServer(t, [...app, '--node-args=--max-opt=1', ...args])
  const traffic = new Traffic(run, { keepAlive: true })
  t.teardown(() => traffic.stop())
  const control = new ControlClient(path, defaultTimeoutMs)
  return { run, traffic, control, ctl: (command: string) => ctlOutput(control, command) }
}

const failuresOf = ({ texts }: Traffic) => texts.filter((text) => !/^\d+$/.test(text))
const namesLeak = String.raw`still alive: [\d.]+ MB from rememberVisit \(/.*/leaks\.cjs:4:\d+\)`

for (const mode of ['--kids=1', '--single']) {
  test(`leakGuard with ${mode}: a kid that runs out of heap loses no request, and the log names the code`, async (t) => {
    const args = [mode, '--node-args=--max-old-space-size=32']
    const { run, traffic, ctl } = await startLeaking(t, args)
    const { msg } = await run.logged(/^kid 1 is running out of heap \(\d+ MB of 34 MB in use\)/)
    await run.logged(/^kid 1 leaves: leakGuard: heap at /)
    await waitUntil(() => new Set(traffic.texts).size > 1, 'an answer of another kid')
    await traffic.stop()
    t.strictSame(failuresOf(traffic), [])
    t.match(msg, new RegExp(namesLeak))
    t.notMatch(msg, /renderPage|secret/)
    t.match(await ctl('status'), new RegExp(`Kid \\d grew to its memory limit .*${namesLeak}`))
  })
}

test('maxRss: growth in Buffers is reported as outside the heap', async (t) => {
  const { run, traffic } = await startLeaking(t, ['--max-rss', '130MB', '--app-args', 'buffers'])
  const { msg } = await run.logged(/^kid 1 has reached maxRss; /)
  await traffic.stop()
  t.match(msg, /still alive: [\d.]+ MB outside the heap, in Buffers/)
  t.strictSame(failuresOf(traffic), [])
})

test('ctl leaks: samples a kid whose heap is far from its limit', async (t) => {
  const { traffic, control, ctl } = await startLeaking(t, [])
  for (const command of ['leaks', 'leaks 1'])
    t.match(
      await ctl(command),
      /^kid 1: heap at [\d.]+ MB of \d+ MB; .*:\n +[\d.]+ MB from rememberVisit /,
    )
  await traffic.stop()
  t.notMatch(await ctl('leaks'), /rememberVisit/, 'a call reports only its own interval')
  await t.rejects(ctl('leaks 9'), { message: /^there is no kid 9/ })
  await t.rejects(control.post('/leaks?seconds=x'), { message: /^seconds must be/ })
})

test('ctl leaks: does not take over a sampling heap profiler that the app already uses', async (t) => {
  const flags = ['--node-args=--heap-prof', `--node-args=--heap-prof-dir=${t.testdir()}`]
  const { traffic, ctl } = await startLeaking(t, flags)
  // Without the profiler, a garbage collection in the short interval can hide the growth.
  let report = ''
  await waitUntil(async () => {
    report = await ctl('leaks')
    return report.includes('MB from') || report.includes('MB in the heap')
  }, 'a report of heap growth')
  t.match(report, /MB in the heap, whose profiler was not available/)
  await traffic.stop()
})

test('leakGuard off: the kid runs out of heap, as under node', async (t) => {
  const args = ['--leak-guard', 'off', '--node-args=--max-old-space-size=32']
  const { run, traffic, ctl } = await startLeaking(t, args)
  await t.rejects(ctl('leaks'), { message: /leakGuard is off$/ })
  await run.logged(/^kid 1 ended by SIGABRT/)
  await traffic.stop()
  t.notSame(failuresOf(traffic), [])
})
