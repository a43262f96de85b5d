/** Opening and closing the inspector of a real process, and what happens if it does not open. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import {
  KidInspector,
  requestClose,
} from '../../../../../src/features/monitoring/stacks/inspection.js'
import { InspectorNotices } from '../../../../../src/features/monitoring/stacks/inspector-notices.js'
import { InspectorClient } from '../../../../../src/system/processes/inspector-client.js'
import { findListenerUid } from '../../../../../src/system/sockets/listening-user.js'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'
import { FakeClock, pollUntil, runTurns } from '../../../../support/harness/fake-clock.js'
import { defaultTimeoutMs, waitUntil } from '../../../../support/harness/processes.js'

/** Runs a script whose function `spin` prints a character when it has begun. */
async function startSpinning(t: Test, directory: string, code: string) {
  writeFileSync(join(directory, 'app.cjs'), code)
  const kid = spawn(process.execPath, ['--inspect=127.0.0.1:0', join(directory, 'app.cjs')])
  const closed = once(kid, 'close')
  t.teardown(async () => {
    kid.kill('SIGKILL')
    await closed
  })
  let stderr = ''
  kid.stderr.on('data', (chunk) => (stderr += chunk))
  kid.stdin.write('spin')
  await once(kid.stdout, 'data')
  await waitUntil(() => stderr.includes('For help'), "the inspector's address")

  // The parent normally opens the inspector with a signal. Here it has been open from the start.
  const notices = new InspectorNotices()
  const signalIfHandled = () => Boolean(setImmediate(() => notices.scanStderr(Buffer.from(stderr))))
  const inspection = new KidInspector({ pid: kid.pid, signalIfHandled }, notices)
  const port = Number(/:(\d+)\//.exec(stderr)?.[1])
  const release = () => {
    writeFileSync(join(directory, 'app.cjs.end'), '')
    return waitUntil(
      async () => (await findListenerUid(port)) === undefined,
      'the inspector to close',
    )
  }
  return { kid, inspection, address: /ws:\S+/.exec(stderr)?.[0] ?? '', release }
}

const spin =
  "function spin() { fs.writeSync(1, 'x'); while (!fs.existsSync(__filename + '.end')); }"
const scriptOf = (spin: string) =>
  `const fs = require('fs'); ${spin}\nprocess.stdin.on('data', spin)\n`

const evaluate = (client: InspectorClient, expression: string) =>
  client.call('Runtime.evaluate', { expression })

test('KidInspector: a blocked kid closes its inspector after a session, once it resumes', async (t) => {
  const { inspection, release } = await startSpinning(t, shortTempDirectory(t), scriptOf(spin))
  const session = inspection.withInspector((client) => evaluate(client, '6 * 7'), defaultTimeoutMs)
  t.ok(inspection.isBusy)
  t.hasStrict(await session, { result: { value: 42 } })
  t.notOk(inspection.isBusy)
  await release()
})

test('KidInspector: a session that a suspended kid has not closed hinders neither the next one nor its exit', async (t) => {
  const { kid, inspection, release } = await startSpinning(t, shortTempDirectory(t), scriptOf(spin))
  const abandoned = inspection.withInspector(async (client) => {
    await evaluate(client, '1')
    kid.kill('SIGSTOP')
    const call = evaluate(client, '2')
    client.close()
    return call
  }, defaultTimeoutMs)
  await t.rejects(abandoned, /ECONNRESET/)
  kid.kill('SIGCONT')
  const session = inspection.withInspector((client) => evaluate(client, '3'), defaultTimeoutMs)
  t.hasStrict(await session, { result: { value: 3 } })
  await release()
  kid.stdin.end()
  t.strictSame(await once(kid, 'exit'), [0, null])
})

const spinInChild = `function spin() {
  const loop = 'printf x; until [ -e "$0.end" ] || ! kill -0 $PPID; do sleep 0.02; done'
  require('child_process').execFileSync('sh', ['-c', loop, __filename], { stdio: 'inherit' })
}`

test('KidInspector: closes the inspector after an oversized message has ended the session', async (t) => {
  const { inspection, release } = await startSpinning(t, shortTempDirectory(t), scriptOf(spin))
  const session = inspection.withInspector(
    (client) => evaluate(client, "'x'.repeat(2 ** 20)"),
    defaultTimeoutMs,
  )
  await t.rejects(session, /ECONNRESET/)
  await release()
})

test('requestClose: a kid in native code closes its inspector, although the session has ended', async (t) => {
  const { address, release } = await startSpinning(t, shortTempDirectory(t), scriptOf(spinInChild))
  const session = new AbortController()
  const closing = requestClose(await InspectorClient.open(address, 2 ** 20, session.signal))
  await runTurns()
  session.abort()
  t.equal(await closing, false)
  await release()
})

test('KidInspector: says why an inspector did not open', async (t) => {
  const clock = new FakeClock(t)
  const notices = new InspectorNotices()
  let isAllowed = true
  let wasSignaled = false
  const signalIfHandled = () => {
    wasSignaled = true
    return isAllowed
  }
  const inspection = new KidInspector({ pid: undefined, signalIfHandled }, notices)

  const open = () => inspection.withInspector(async () => 'opened')
  const session = open()
  await pollUntil(() => wasSignaled, 'the signal')
  clock.advance(2_000)
  t.strictSame([await session, inspection.whyClosed], [undefined, ''])

  isAllowed = false
  await open()
  t.equal(inspection.whyClosed, 'Node.js does not allow it')
  // The first of these is taken for the late answer to the signal.
  for (const port of [9_228, 9_229])
    notices.stripMarkers(`Debugger listening on ws://127.0.0.1:${port}/id`)
  notices.stripMarkers('other output')
  t.equal(inspection.whyClosed, 'it is already open at 127.0.0.1:9229')
})
