/** The admin interface's own life: opening its addresses, sampling, handing over and closing. */

import { existsSync, readdirSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import { ControlClient } from '../../../../src/cli/ctl/client.js'
import { openDefaultSockets } from '../../../../src/features/admin/control-socket.js'
import {
  type AdminInterface,
  createAdminInterface,
} from '../../../../src/features/admin/in-parent.js'
import type { ServerReport } from '../../../../src/features/admin/report/report.js'
import type { Options } from '../../../../src/options/registry.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'
import { FakeClock, pollUntil } from '../../../support/harness/fake-clock.js'
import { replaceProperties } from '../../../support/harness/replace.js'
import { createRecordingLog, ScriptedServer } from '../scripted-server.js'
import { emptyInputs } from './scripted-collector.js'

const allOff = { control: undefined, status: undefined, agent: undefined }
const unixAddress = (path: string) => ({ kind: 'unix', name: 'a', path }) as const

function create(t: Test, options: Partial<Options>) {
  const server = Object.assign(new ScriptedServer({ ...allOff, ...options }), { url: '' })
  const inputs = emptyInputs()
  const admin = createAdminInterface(server.view, inputs) as Required<AdminInterface>
  t.teardown(() => admin?.close())
  return { server, inputs, admin }
}

test('createAdminInterface: is not created if no admin address is configured', async (t) => {
  t.equal(create(t, {}).admin, undefined)
})

test('createAdminInterface: if one address fails, the others are closed again', async (t) => {
  const directory = shortTempDirectory(t)
  const status = unixAddress(join(directory, 'missing/status'))
  const { admin } = create(t, { control: join(directory, 'control'), status })
  await t.rejects(async () => admin.open(undefined), /missing/)
  t.strictSame(readdirSync(directory), [])
})

test('createAdminInterface: takes samples, counts crashes and drops silent clients until it is closed', async (t) => {
  const directory = shortTempDirectory(t)
  const [control, agent] = [join(directory, 'control'), join(directory, 'agent')]
  const clock = new FakeClock(t)
  const { server, inputs, admin } = create(t, { control, agent: unixAddress(agent) })
  await admin.open(undefined)
  t.strictSame(server.lines, [`info: agent at unix:${agent}`])
  let samples = 0
  inputs.currentOverload = () => void samples++
  const status = () => new ControlClient(control).get<ServerReport>('/status')

  server.scenario.backlogs = [1]
  clock.advance(1_000)
  t.equal(samples, 1)
  t.equal(await text(connect(agent)), 'up ready 82%\n')

  const silence = text(connect(control))
  for (const ending of ['finished', 'requested', 'startFailed'] as const)
    admin.onKidExit(1, { code: 0, signal: null }, ending)
  t.equal((await status()).crashes?.count, 1, 'only a kid that exits by itself before it is up')
  clock.advance(11_000)
  t.equal(await silence, '')

  const subscriber = connect(control)
  let received = ''
  subscriber
    .on('data', (chunk) => (received += chunk))
    .write('GET /events HTTP/1.1\r\nHost: a\r\n\r\n')
  await pollUntil(() => received !== '', 'the event stream')
  await admin.close()
  await pollUntil(() => subscriber.destroyed, 'the end of the stream')
  t.match(received, /\r\n0\r\n\r\n$/, 'the stream ends in an orderly way')
  samples = 0
  clock.advance(1_000)
  t.strictSame([samples, readdirSync(directory)], [0, []])
})

test('createAdminInterface: in an upgrade, a configured control socket is passed on and not deleted', async (t) => {
  const control = join(shortTempDirectory(t), 'control')
  const { admin } = create(t, { control })
  await admin.open(undefined)
  t.has(admin.handoverListeners, [{ key: `control unix:${control}` }])
  admin.stopAcceptingForHandover()
  await admin.close()
  t.ok(existsSync(control))
})

test('openDefaultSockets: logs it if commands may not find the server', async (t) => {
  const root = shortTempDirectory(t)
  const env = { XDG_RUNTIME_DIR: join(root, 'missing'), PREFORKD_TMPDIR: join(root, 'missing') }
  // As root, the runtime directory would be the machine's own.
  replaceProperties(t, process, { env, geteuid: () => 4_321 })
  const lines: string[] = []
  const accept = () => t.fail('no socket can be open') as never
  await openDefaultSockets('server', accept, createRecordingLog(lines))
  t.match(lines, [/^info: no control socket, .*: cannot create .*; cannot create /])
})
