/** Pins the order of log lines, events, hooks and files in a start, reload, upgrade and stop. */

import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { DeployDirectory, readPidFile } from '../../support/harness/deploy.js'
import { waitUntil, withTimeout } from '../../support/harness/processes.js'
import { fixture, TestProcess } from '../../support/harness/test-process.js'

const start = [
  'configure 1',
  'spawn: running; pid socket control',
  'idle: running; pid socket control',
  'log: ready: 1 kid on unix:DIR/socket, pid N',
  'onReady 1',
  'ready: running; pid socket control',
]
const reload = [
  'configure 2',
  'log: reloads: starting generation 2',
  'spawn: running; pid socket control',
  'idle: running; pid socket control',
  'log: kid 1 leaves: reload; it drains its connections and exits',
  'log: reloaded: generation 2 is serving',
  'reload: running; pid socket control',
  'onReload 2',
  'gone: running; pid socket control',
]
const handover = [
  'log: upgrade: starting a new parent',
  'log: upgrade: the new parent is up, pid N',
  'log: hands over: draining open connections',
  'gone: leaving; pid socket control',
  'log: stopped',
  'stop: stopped; pid socket control',
  'onStop 2',
  'end; pid socket control',
]
const stop = [
  'log: delaying the stop by 0.01 s, so that load balancers notice it (stopDelay)',
  'log: stops gracefully: draining open connections',
  'gone: leaving; pid control',
  'log: stopped',
  'onStop 1',
  'stop: stopped; pid control',
  'end;',
]

/** Warnings that depend on the user or on how busy the machine is. */
const incidentalPattern = /^log: (kids run as root|the parent was paused for |waits for )/

test('lifecycle: a start, a reload, an upgrade and a stop keep their order', async (t) => {
  const deploy = new DeployDirectory(t)
  const program = fixture('recording-service.mjs')
  const service = new TestProcess([process.execPath, program, deploy.directory, deploy.handler])
  t.teardown(() => service.killAll())
  const recordOf = (parent: string) =>
    readFileSync(deploy.path(parent), 'utf8')
      .trimEnd()
      .replaceAll(deploy.directory, 'DIR')
      .replaceAll(/pid \d+/g, 'pid N')
      .split('\n')
      .filter((line) => !incidentalPattern.test(line))

  await waitUntil(() => service.exit !== undefined, 'the old parent to exit')
  t.equal(service.exit, 0, service.stderr)
  process.kill(readPidFile(deploy.path('pid')), 'SIGTERM')
  await withTimeout(service.ended, 'the new parent to exit')

  t.same(recordOf('old'), [...start, ...reload, ...handover], 'the old parent')
  t.same(recordOf('new'), [...start, ...stop], 'the new parent')
})
