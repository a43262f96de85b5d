/**
 * `preforkd ctl stack`, `profile`, `heap` and `record`: their output, and who else can reach the
 * kid's inspector meanwhile.
 */

import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { test } from 'tap'
import { WebSocketServer } from 'ws'
import { ControlClient } from '../../../src/cli/ctl/client.js'
import { withKidInspector } from '../../../src/cli/ctl/inspect.js'
import { readRecordedLoad } from '../../../src/tools/simulate/sizing/load.js'
import { Connection, fetchBody } from '../../support/clients/http.js'
import { defaultTimeoutMs, letTimePass, waitUntil } from '../../support/harness/processes.js'
import { fixture, startServer } from '../../support/harness/run.js'
import { socketPath } from '../../support/harness/test-server.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'
import { noOtherUser } from '../process/another-user.js'
import { ctlOutput } from './ctl-output.js'

useRealTimeScale()

const blockingAppArgs = ['--app', fixture('listening/hangs.js'), '--slots', '2']
/** No stack at all, or a frame of Node.js, of preforkd, or without a file. */
const lineOutsideApp = /^not running JavaScript|(^|\()(node:|preforkd\/dist\/|:\d)/

test('ctl: stack, profile and heap inspect a kid', async (t) => {
  const path = socketPath(t)
  const longTimeouts = ['--hang-timeout', '5m', '--ready-timeout', '24s']
  const run = await startServer(t, [...blockingAppArgs, '--control', path, ...longTimeouts])
  const control = new ControlClient(path, defaultTimeoutMs)
  // An idle kid may be caught in a timer, or in a callback that follows a garbage collection.
  const idleLines = (await ctlOutput(control, 'stack 1')).trimEnd().split('\n')
  t.strictSame(
    idleLines.filter((line) => !lineOutsideApp.test(line)),
    [],
    'an idle kid has no app frames',
  )
  const profile = JSON.parse(await ctlOutput(control, 'profile 1'))
  t.match(profile, { nodes: [{ callFrame: { functionName: '(root)' } }], samples: Array })
  const heap = JSON.parse(await ctlOutput(control, 'heap 1'))
  t.ok(heap.snapshot.node_count > 1_000)
  await t.rejects(ctlOutput(control, 'stack 99'), { message: /^there is no kid 99/ })

  await t.test(
    'ctl heap: another user cannot attach to the open inspector',
    { skip: noOtherUser },
    async (t) => {
      await control.withTemporaryEndpoint('/kids/1/inspector?for=heap', async (address) => {
        const { host, pathname } = new URL(address)
        t.match(await ctlOutput(control, 'kids'), / late /)
        await t.rejects(ctlOutput(control, 'profile 1'), {
          message: /kid 1 is already being inspected/,
        })
        const program = `
        const paths = ['/json/list', '/json', '/json/version']
        const answers = paths.map(async (path) => {
          const response = await fetch('http://${host}' + path)
          return response.status + await response.text()
        })
        console.log((await Promise.all(answers)).join())`
        const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', program], {
          uid: 65_534,
          gid: 65_534,
          cwd: '/',
          encoding: 'utf8',
        })
        t.match(stdout, /\d{3}/, 'the inspector responded')
        t.notOk(stdout.includes(pathname.slice(1)), stdout)
      })
    },
  )

  const client = new Connection(run)
  void client.request({ path: '/loop', timeout: 60_000 })
  let shownOutput = ''
  await waitUntil(async () => {
    shownOutput = await ctlOutput(control, 'kids')
    return shownOutput.includes('blocked')
  }, 'the kid to be reported as blocked')
  t.match(shownOutput, /^ +1 .* blocked for \d+s /m)
  t.match(await ctlOutput(control, 'stack 1'), /^spin \(.*hangs\.js:\d+:\d+\)\n/)
  t.notMatch(run.stderr, /debugger|inspector\b(?!\?)/i, 'the log does not mention the inspector')
  await client.disconnect()
})

test('ctl: takes the stack of a kid whose inspector does not open, and explains why it has no profile', async (t) => {
  const handler = join(
    t.testdir({
      'loops.mjs': `import inspector from 'node:inspector'
if (process.env.OPENS) inspector.open(0, '127.0.0.1')
export default (socket) => socket.once('data', () => {
  console.error('loops')
  for (;;);
})`,
    }),
    'loops.mjs',
  )
  const isKnown = (flag: string) => process.allowedNodeEnvironmentFlags.has(flag)
  const permissionFlags = [
    isKnown('--permission') ? '--permission' : '--experimental-permission',
    '--allow-fs-read=*',
    '--allow-addons',
    ...['--allow-net'].filter(isKnown),
  ]
  for (const [flags, env, reason] of [
    [[], { OPENS: '1' }, /it is already open at 127\.0\.0\.1:\d+$/],
    [permissionFlags.map((flag) => `--node-args=${flag}`), {}, /Node\.js does not allow it$/],
  ] as const) {
    const path = socketPath(t)
    const run = await startServer(t, ['--handler', handler, ...flags, '--control', path], { env })
    const control = new ControlClient(path, defaultTimeoutMs)
    const client = run.client({ send: 'loop', timeout: 60_000 })
    await client.connected
    await run.logged(/^loops/)
    t.match(await ctlOutput(control, 'stack 1'), /loops\.mjs:\d+:\d+/)
    await t.rejects(ctlOutput(control, 'profile 1'), { message: reason })
    run.signal('SIGINT')
    await client.outcome
    t.equal(await run.end(t), 0)
  }
})

test('ctl record: records request costs, also in kids that start meanwhile', async (t) => {
  const path = socketPath(t)
  const run = await startServer(t, [...blockingAppArgs, '--control', path])
  const control = new ControlClient(path, defaultTimeoutMs)
  await t.rejects(ctlOutput(control, 'record'), {
    message: 'no HTTP request completed within 0.5 s',
  })

  let isDone = false
  const recordOutput = ctlOutput(control, 'record', { seconds: '6' }).finally(() => {
    isDone = true
  })
  await ctlOutput(control, 'recycle 1')
  let sentCount = 0
  for (; !isDone; sentCount++) {
    await fetchBody(run)
    await letTimePass(50)
  }
  const file = join(t.testdir(), 'x.load')
  writeFileSync(file, await recordOutput)
  const { count } = readRecordedLoad(file)
  t.ok(count > 0 && count <= sentCount, `${count} of ${sentCount}`)
  t.match(run.stderr, /admin command: \/kids\/2\/inspector\?for=record/)
  const reopened = control.withTemporaryEndpoint('/kids/2/inspector?for=profile', async () => {})
  await t.resolves(reopened, 'the inspector is free again')
})

test("ctl: disconnects from the kid's inspector afterwards, even after a failure", async (t) => {
  const inspector = new WebSocketServer({ host: '127.0.0.1', port: 0 })
  t.teardown(() => inspector.close())
  await once(inspector, 'listening')
  const address = `ws://127.0.0.1:${(inspector.address() as AddressInfo).port}/`
  const control = { withTemporaryEndpoint: (_, act) => act(address) } as ControlClient
  await withKidInspector(control, '1', 'heap', async () => void t.equal(inspector.clients.size, 1))
  await t.rejects(withKidInspector(control, '1', 'heap', () => Promise.reject(new Error('gone'))))
  await waitUntil(() => inspector.clients.size === 0, 'the client to disconnect')
})
