/** The signal with which the parent opens a kid's inspector. */

import { spawnSync } from 'node:child_process'
import { test } from 'tap'
import {
  handlesSignal,
  inspectorFlags,
  installInspectorSignal,
} from '../../../src/system/processes/inspector-signal.js'
import { replaceProperties } from '../../support/harness/replace.js'
import { failsWith, fakeCalls, fakeFiles } from './fakes.js'

const moduleUrl = new URL('../../../.tap/src/system/processes/inspector-signal.js', import.meta.url)

test('inspector signal: is ignored once the process is exiting', async (t) => {
  const code = `
    import { handlesSignal, installInspectorSignal } from ${JSON.stringify(moduleUrl.href)}
    const tell = () => console.log(handlesSignal(process.pid, 60))
    installInspectorSignal()
    tell()
    process.on('exit', tell)`
  const args = ['--input-type=module', '-e', code]
  const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  t.equal(stdout, 'true\nfalse\n', stderr)
})

test("inspector signal: only the flags that preforkd added are removed from the app's execArgv", async (t) => {
  fakeCalls(t, { inspectAt: failsWith('ENOTSUP') })
  for (const [given, expected] of [
    [[...inspectorFlags], []],
    [
      ['--a', ...inspectorFlags, '--b'],
      ['--a', '--b'],
    ],
    [
      ['--a', '--b'],
      ['--a', '--b'],
    ],
  ]) {
    replaceProperties(t, process, { execArgv: given })
    installInspectorSignal()
    t.strictSame(process.execArgv, expected)
  }
})

test('inspector signal: is not installed if unsupported, or if SIGUSR1 is taken', async (t) => {
  const exitListeners = process.listenerCount('exit')
  fakeCalls(t, { inspectAt: failsWith('ENOTSUP') })
  installInspectorSignal()
  const listener = () => {}
  process.on('SIGUSR1', listener)
  t.teardown(() => void process.off('SIGUSR1', listener))
  const inspectAt = t.captureFn(() => 0)
  fakeCalls(t, { inspectAt })
  installInspectorSignal()
  t.equal(inspectAt.calls.length, 0)
  t.equal(process.listenerCount('exit'), exitListeners)
})

test('handlesSignal: is true only if /proc lists the handler', async (t) => {
  fakeFiles(t, {
    '/proc/1/status': 'SigCgt:\t0800000000000000\n',
    '/proc/2/status': 'SigCgt:\t0000000000000200\n',
    '/proc/3/status': '',
  })
  t.strictSame(
    [1, 2, 3].map((pid) => handlesSignal(pid, 60)),
    [true, false, false],
  )
})
