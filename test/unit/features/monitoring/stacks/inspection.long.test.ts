/** Examining a real process through its inspector, and what happens if that does not open. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { KidInspector } from '../../../../../src/features/monitoring/stacks/inspection.js'
import { InspectorNotices } from '../../../../../src/features/monitoring/stacks/inspector-notices.js'
import {
  captureJsStack,
  resumeAndClose,
} from '../../../../../src/features/monitoring/stacks/take-stack.js'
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
  const openInspector = () => Boolean(setImmediate(() => notices.scanStderr(Buffer.from(stderr))))
  const inspection = new KidInspector({ pid: kid.pid, openInspector }, notices)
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

test('KidInspector: takes a source-mapped stack, then resumes the kid and closes its inspector', async (t) => {
  const directory = shortTempDirectory(t)
  const map = { version: 3, sources: ['app.ts'], names: [], mappings: 'AAIE' }
  writeFileSync(join(directory, 'app.map'), JSON.stringify(map))
  const code = `${scriptOf(spin)}//# sourceMappingURL=app.map`
  const { inspection, release } = await startSpinning(t, directory, code)
  const session = inspection.withInspector(
    (client) => captureJsStack(client, defaultTimeoutMs),
    defaultTimeoutMs,
  )
  void inspection.captureActivity()
  t.equal(inspection.pendingCapture, undefined, 'no examination begins during a session')
  const frame = (await session)?.find(({ name }) => name === 'spin')
  t.strictSame(frame, { name: 'spin', file: `file://${directory}/app.ts`, line: 5, column: 3 })
  t.notOk(inspection.isBusy)
  await release()
})

test('KidInspector: a session that a suspended kid has not closed hinders neither the next one nor its exit', async (t) => {
  const { kid, inspection, release } = await startSpinning(t, shortTempDirectory(t), scriptOf(spin))
  const abandoned = inspection.withInspector(async (client) => {
    await captureJsStack(client, defaultTimeoutMs)
    kid.kill('SIGSTOP')
    const call = client.call('Debugger.enable')
    client.close()
    return call
  }, defaultTimeoutMs)
  await t.rejects(abandoned, /ECONNRESET/)
  kid.kill('SIGCONT')
  const frames = await inspection.withInspector(
    (client) => captureJsStack(client, defaultTimeoutMs),
    defaultTimeoutMs,
  )
  t.ok(frames?.some(({ name }) => name === 'spin'))
  await release()
  kid.stdin.end()
  t.strictSame(await once(kid, 'exit'), [0, null])
})

const spinInChild = `function spin() {
  const loop = 'printf x; until [ -e "$0.end" ] || ! kill -0 $PPID; do sleep 0.02; done'
  require('child_process').execFileSync('sh', ['-c', loop, __filename], { stdio: 'inherit' })
}`

test('KidInspector: closes the inspector after an oversized message has ended the session', async (t) => {
  const code = `${scriptOf(spin)}//# sourceMappingURL=data:,${'x'.repeat(2 ** 20)}`
  const { inspection, release } = await startSpinning(t, shortTempDirectory(t), code)
  const session = inspection.withInspector(
    (client) => captureJsStack(client, defaultTimeoutMs),
    defaultTimeoutMs,
  )
  await t.rejects(session, /ECONNRESET/)
  await release()
})

test('resumeAndClose: a kid in native code closes its inspector, although the session has ended', async (t) => {
  const { address, release } = await startSpinning(t, shortTempDirectory(t), scriptOf(spinInChild))
  const session = new AbortController()
  const closing = resumeAndClose(await InspectorClient.open(address, 2 ** 20, session.signal))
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
  const openInspector = () => {
    wasSignaled = true
    return isAllowed
  }
  const inspection = new KidInspector({ pid: undefined, openInspector }, notices)

  const examination = inspection.captureActivity()
  t.equal(inspection.captureActivity(), examination, 'callers share one examination')
  await pollUntil(() => wasSignaled, 'the signal')
  clock.advance(2_000)
  await examination
  t.strictSame(inspection.lastResult, { capturedAt: 1_000, stack: [], call: '' })
  t.strictSame([inspection.whyClosed, inspection.pendingCapture], ['', undefined])

  isAllowed = false
  await inspection.captureActivity()
  t.equal(inspection.whyClosed, 'Node.js does not allow it')
  // The first of these is taken for the late answer to the signal.
  for (const port of [9_228, 9_229])
    notices.stripMarkers(`Debugger listening on ws://127.0.0.1:${port}/id`)
  notices.stripMarkers('other output')
  t.equal(inspection.whyClosed, 'it is already open at 127.0.0.1:9229')
})
