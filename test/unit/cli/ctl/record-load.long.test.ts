/** `ctl record` and `ctl profile` against the real inspector of a small HTTP server. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { join } from 'node:path'
import { test } from 'tap'
import { saveCpuProfile, withKidInspector } from '../../../../src/cli/ctl/inspect.js'
import { saveLoadRecording } from '../../../../src/cli/ctl/record-load.js'
import {
  describeFailure,
  refusal,
  replaceStdio,
  startMockControl,
} from '../../../support/fakes/mock-control.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'
import { waitUntil } from '../../../support/harness/processes.js'

test('ctl record: fails with the reason if no kid can be recorded', async (t) => {
  replaceStdio(t)
  const {
    controlClient: control,
    replies,
    posts,
  } = await startMockControl(t, {
    '/kids/2/inspector': refusal('no inspector'),
  })
  const record = (...states: string[]) => {
    replies['/kids'] = states.map((state, i) => ({ number: i + 1, state, label: '' }))
    return saveLoadRecording(control, 0.01, () => t.fail('nothing is written')).catch(
      describeFailure,
    )
  }
  t.equal(await record('pending'), 'exit 1: no HTTP request completed within 0.01 s')
  t.equal(await record('pending', 'idle'), 'exit 1: no inspector')
  t.strictSame(posts, ['/kids/2/inspector?for=record'])
})

/** A kid that prints its inspector's address, and then keeps sending requests to itself. */
const kidScript = `
  const http = require('node:http')
  const socketPath = process.argv[1]
  const request = () => http.get({ socketPath }, (response) => response.resume().on('end', next))
  const next = () => setTimeout(request, 20)
  http.createServer((_, response) => response.end()).listen(socketPath, () => {
    console.log(require('node:inspector').url())
    next()
  })`

test('ctl record and profile: capture a kid, and release its inspector', async (t) => {
  replaceStdio(t)
  const socketPath = join(shortTempDirectory(t), 'kid')
  const kid = spawn(process.execPath, ['--inspect=127.0.0.1:0', '-e', kidScript, socketPath])
  const closed = once(kid, 'close')
  t.teardown(async () => {
    kid.kill('SIGKILL')
    await closed
  })
  const address = String(await once(kid.stdout, 'data')).trim()
  let openSessions = 0
  const { controlClient: control } = await startMockControl(t, {
    '/kids': [{ number: 1, state: 'idle', label: '' }],
    '/kids/1/inspector': (response: ServerResponse) => {
      openSessions++
      response.once('close', () => openSessions--).write(JSON.stringify({ address }))
    },
  })
  let output = ''
  const write = (chunk: string) => {
    output += chunk
  }

  // On a busy machine, a short recording may see no request.
  await waitUntil(
    () => saveLoadRecording(control, 0.2, write).then(() => true, ignoreEmpty),
    'a recording',
  )
  t.match(output, /^preforkd-load 1\n0\.000 [\d.]+ [\d.]+\n(\d+\.\d{3} [\d.]+ [\d.]+\n)*$/)
  output = ''
  await saveCpuProfile(control, '1', 0.01, write)
  t.ok(JSON.parse(output).nodes.length > 0)
  await waitUntil(() => openSessions === 0, 'the end of the sessions')

  const dieWhileInspected = withKidInspector(control, '1', 'heap', async (client) => {
    kid.kill('SIGKILL')
    await client.closed
    await client.call('HeapProfiler.enable')
  })
  await t.rejects(dieWhileInspected, { message: 'kid 1 has exited, or its heap is too large' })
})

function ignoreEmpty(error: Error): false {
  if (!error.message.startsWith('no HTTP request completed')) throw error
  return false
}
