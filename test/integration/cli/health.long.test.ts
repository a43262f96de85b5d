/** How a server reports trouble: readiness, crashes, and kids that are stopped with SIGSTOP. */

import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { ControlClient } from '../../../src/cli/ctl/client.js'
import { formatServerList } from '../../../src/cli/ctl/format-reports.js'
import { freePort, shortTempDirectory } from '../../support/harness/addresses.js'
import { defaultTimeoutMs, signal, waitUntil } from '../../support/harness/processes.js'
import { startServer } from '../../support/harness/run.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'
import { ctlOutput } from './ctl-output.js'

useRealTimeScale()

const appScript = `const { existsSync } = require('node:fs')
if (existsSync(__dirname + '/down')) throw new Error('no database')
require('node:http').createServer((request, response) => {
  if (request.url === '/crash') return setTimeout(() => { throw new TypeError('the order has no total') })
  response.setHeader('connection', 'close').end(String(process.pid))
}).listen(0)`

async function start(t: Test, ...flags: string[]) {
  const directory = shortTempDirectory(t)
  const [program = '', socket = '', down = ''] = ['app.cjs', 'control', 'down'].map((name) =>
    join(directory, name),
  )
  writeFileSync(program, appScript)
  const status = `127.0.0.1:${await freePort()}`
  const run = await startServer(t, ['--control', socket, '--status', status, ...flags, program])
  const [address] = (await run.ready()).addresses
  const fetchUrl = async (url: string) => {
    const response = await fetch(`http://${url}`, { signal: AbortSignal.timeout(defaultTimeoutMs) })
    return `${response.status} ${await response.text()}`
  }
  return {
    run,
    down,
    control: new ControlClient(socket, defaultTimeoutMs),
    request: (path = '/') => fetchUrl(`${address}${path}`),
    admin: (path: string) => fetchUrl(`${status}${path}`),
  }
}

test('health: ctl status shows a crash with its error, and the public status address hides the error', async (t) => {
  const { run, control, request, admin } = await start(t)
  await ctlOutput(control, 'reload')
  t.match(
    await ctlOutput(control, 'status'),
    /\ncrashes +none\n/,
    'a reload does not count as a crash',
  )
  await t.rejects(request('/crash'))
  await run.logged(/^Node\.js v/)
  t.match(await request(), /^200 /)
  const error = 'TypeError: the order has no total'
  t.match(await ctlOutput(control, 'status'), `ended with exit code 1: ${error}\n`)
  const report = await control.getStatus()
  t.match(formatServerList([report]), new RegExp(` 1 +\\d\\d:\\d\\d:\\d\\d ${error}  `))
  t.match(await admin('/status'), '"crashes":{"count":1,"last":{"at":')
  t.notMatch(await admin('/status'), /no total|projects/)
  t.match(await admin('/metrics'), '\npreforkd_crashes_total 1\n')
  await run.stop(t)
})

test('health: a server whose kids cannot start is not ready until one is up again', async (t) => {
  const { run, down, control, request, admin } = await start(t)
  writeFileSync(down, '')
  await t.rejects(request('/crash'))
  await run.logged(/ ended with exit code 1/, 2)
  t.equal(await admin('/readyz'), '503 the server has no kid, and none can start\n')
  t.match(await admin('/healthz'), /^200 /)
  t.match(formatServerList([await control.getStatus()]), ' failing ')
  rmSync(down)
  t.match(await request(), /^200 /)
  t.equal(await admin('/readyz'), '200 ready\n')
  await run.stop(t)
})

test('health: a client is served although every kid is stopped with SIGSTOP', async (t) => {
  const { run, request } = await start(t, '--kids', '2')
  await waitUntil(() => run.kids.length === 2, 'both kids')
  const stoppedKids = run.kids
  for (const pid of stoppedKids) await signal(pid, 'SIGSTOP')
  const [code, pid] = (await request()).split(' ')
  t.equal(code, '200')
  t.notOk(stoppedKids.includes(Number(pid)))
  await run.logged(/^killed kid \d+: accept timeout: .* no other kid can accept connections/)
  run.signal('SIGQUIT')
  await run.end(t)
})
