/** An error that a kid catches still reaches the app's `process` listeners, as under `node`. */

import { once } from 'node:events'
import { connect as connectHttp2 } from 'node:http2'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import { Connection, fetchBody, sendRequest } from '../../support/clients/http.js'
import { freePorts } from '../../support/harness/addresses.js'
import { waitUntil } from '../../support/harness/processes.js'
import { cliPath, fixture, TestProcess } from '../../support/harness/test-process.js'
import { withServer } from '../../support/harness/test-server.js'

const file = fixture('handlers/tracks-errors.cjs')
const [monitor, exception, rejection] = [
  'uncaughtExceptionMonitor',
  'uncaughtException',
  'unhandledRejection',
]
const paths = [
  `/throws/${monitor}`,
  `/throws/${monitor},${exception},${rejection}`,
  `/rejects/${monitor}`,
  `/rejects/${monitor},${exception}`,
  `/rejects/${monitor},${exception},${rejection}`,
  `/rejectsText/${monitor}`,
  `/rejectsText/${rejection}`,
]
const seenIn = (output: string) => output.match(/seen [^;]+/g) ?? []

async function start(t: Test, args: string[], env = {}) {
  const port = await freePorts(1)
  const isHandler = args.includes('--handler')
  const run = new TestProcess(
    [process.execPath, ...args, ...(isHandler ? ['--listen', `127.0.0.1:${port}`] : [])],
    { env: isHandler ? {} : { PORT: `${port}`, ...env } },
  )
  t.teardown(() => run.killAll())
  await run.waitUntilListening(port)
  return { run, port, seen: () => seenIn(run.stdout + run.stderr) }
}

const preforkd = [cliPath, '--no-config', '--kids', '1']

test('errors of requests reach the same listeners with the same arguments as under node', async (t) => {
  const expected: string[][] = []
  for (const path of paths) {
    const { run, port, seen } = await start(t, [file])
    const request = sendRequest(port, { path })
    await run.waitForOutput('seen ')
    // Its listeners have all run once it has answered again, or has crashed.
    await sendRequest(port, { path: '/pid' })
    await run.signalAndWait('SIGKILL')
    await request
    expected.push(seen())
  }
  for (const mode of [[file], ['--protocol', 'http', '--handler', file]]) {
    const { run, port, seen } = await start(t, [...preforkd, ...mode])
    const pid = await fetchBody(port, '/pid')
    const requests = []
    for (const [i, path] of paths.entries()) {
      requests.push(sendRequest(port, { path }))
      await run.waitForOutput('seen ', expected.slice(0, i + 1).flat().length)
    }
    for (const { status, path } of await Promise.all(requests)) t.equal(status, 500, path)
    t.equal((await sendRequest(port, { path: '/throws/none' })).status, 500)
    t.equal(await fetchBody(port, '/pid'), pid, 'the kid is kept')
    await run.signalAndWait('SIGTERM')
    t.strictSame(seen(), expected.flat(), mode.join(' '))
  }
})

const handlingApp = fixture('listening/handles-errors.cjs')
const handlingStyles = [
  'catch',
  'lateCatch',
  'rejectionContext',
  'rejectionAsException',
  'exceptionContext',
  'domain',
  'domainRejection',
  'nestedDomains',
]

test('an app that handles its errors sends the same responses as under node', async (t) => {
  const plain = await start(t, [handlingApp])
  const { run, port } = await start(t, [...preforkd, handlingApp])
  for (const style of handlingStyles)
    for (const path of [`/${style}/now`, `/${style}/later`]) {
      const expected = await sendRequest(plain.port, { path })
      const actual = await sendRequest(port, { path })
      t.strictSame([actual.status, actual.text], [400, expected.text], `${path}: ${expected.text}`)
    }
  const connection = new Connection(port)
  const [, next] = await Promise.all(
    ['/domain/now', '/activeDomain'].map((path) => connection.request({ path })),
  )
  t.equal(next?.text, 'false', 'a pipelined request does not inherit the domain')
  connection.disconnect()
  await plain.run.signalAndWait('SIGKILL')
  await run.signalAndWait('SIGTERM')
  t.notMatch(run.stderr, /failed|ended with/)
})

for (const [name, args] of Object.entries({ node: [], preforkd })) {
  test(`${name}: after a disconnect, only a rejection without a catch is reported`, async (t) => {
    const { run, port } = await start(t, [...args, handlingApp])
    for (const how of ['caught', 'unhandled']) {
      const connection = new Connection(port)
      await connection.request({
        path: `/disconnected/${how}`,
        onHeaders: () => connection.disconnect(),
      })
      await run.waitForOutput(`${how};`)
    }
    await run.signalAndWait('SIGTERM')
    t.strictSame((run.stdout + run.stderr).match(/reported \w+;/g), ['reported unhandled;'])
  })

  test(`${name}: the domain of a TCP app answers its client`, async (t) => {
    const { run, port } = await start(t, [...args, handlingApp], { TCP: '1' })
    t.equal(await text(connect(port, '127.0.0.1')), 'sorry')
    await run.signalAndWait('SIGTERM')
  })
}

test('a failed request that nobody answers gets a 500, and the kid is kept', async (t) => {
  const { run, port } = await start(t, [...preforkd, handlingApp])
  const pid = await fetchBody(port, '/pid')
  t.equal((await sendRequest(port, { path: '/replacesEmit' })).status, 500, 'with signal-exit')
  await fetchBody(port, '/addsListener')
  const request = { path: '/pid', headers: { Expect: '100-continue' } }
  t.equal((await sendRequest(port, request)).status, 500, 'in a listener added after listen()')
  t.equal((await sendRequest(port, request)).status, 200, 'which once() has removed')
  t.equal((await sendRequest(port, { path: '/tooLate' })).status, 500, 'with a slow error page')
  await run.waitForOutput('answered late')
  t.equal(await fetchBody(port, '/pid'), pid)
  await run.signalAndWait('SIGTERM')
})

test('--unhandled-rejections=strict: an app without listeners keeps its kid', async (t) => {
  const env = { NODE_OPTIONS: '--unhandled-rejections=strict' }
  const { run, port } = await start(t, [...preforkd, file], env)
  const pid = await fetchBody(port, '/pid')
  t.equal((await sendRequest(port, { path: '/rejects/none' })).status, 500)
  t.equal(await fetchBody(port, '/pid'), pid)
  await run.signalAndWait('SIGTERM')
})

test('a kid survives logging an odd error, also under --frozen-intrinsics', async (t) => {
  const { run, port } = await start(t, [...preforkd, '--frozen-intrinsics', file])
  const pid = await fetchBody(port, '/pid')
  for (const [i, how] of ['throws', 'throwsFrozen', 'throwsGetter'].entries()) {
    t.equal((await sendRequest(port, { path: `/${how}/none` })).status, 500, how)
    t.match(await run.logged(/^the app failed/, i + 1), { err: { stack: new RegExp(how) } })
  }
  t.equal(await fetchBody(port, '/pid'), pid)
  await run.signalAndWait('SIGTERM')
})

const bothFailures = [`/throws/${exception}`, `/rejects/${rejection}`]
const bothSeen = [`seen [${exception},thrown,${exception}]`, `seen [${rejection},rejected,true]`]

test("errors of an HTTP/2 request listener reach the app's listeners", async (t) => {
  const { run, port, seen } = await start(t, [...preforkd, file], { HTTP2: '1' })
  const session = connectHttp2(`http://127.0.0.1:${port}`)
  for (const [i, path] of bothFailures.entries()) {
    const [headers] = await once(session.request({ ':path': path }).resume(), 'response')
    t.equal(headers[':status'], 500, path)
    await run.waitForOutput('seen ', i + 1)
  }
  session.destroy()
  await run.signalAndWait('SIGTERM')
  t.strictSame(seen(), bothSeen)
})

test("errors of a handler's upgrade export reach the app's listeners", async (t) => {
  const { run, port, seen } = await start(t, [...preforkd, '--protocol', 'http', '--handler', file])
  for (const [i, path] of bothFailures.entries()) {
    await sendRequest(port, { path, headers: { Connection: 'Upgrade', Upgrade: 'websocket' } })
    await run.waitForOutput('seen ', i + 1)
  }
  await run.signalAndWait('SIGTERM')
  t.strictSame(seen(), bothSeen)
})

test('the client gets its response even if the error comes after it, or the listener exits', async (t) => {
  const { run, port } = await start(t, [...preforkd, file])
  const late = await sendRequest(port, { path: `/throwsLate/${exception}` })
  t.strictSame([late.status, late.failed], [200, undefined])
  await run.logged(/^the app failed after its response/)
  t.equal((await sendRequest(port, { path: `/throws/${exception}/exit` })).status, 500)
  await run.logged(/^kid 1 ended with exit code 1/)
  await run.signalAndWait('SIGTERM')
})

const scgiRequest = '24:CONTENT_LENGTH\x000\x00SCGI\x001\x00,'
for (const protocol of ['tcp', 'scgi'] as const)
  for (const blocking of ['off', 'on'] as const)
    for (const [how, expected] of [
      ['throws', `seen [${exception},thrown,${exception}]`],
      ['rejects', `seen [${rejection},rejected,true]`],
    ])
      withServer(
        `library: the listeners get the error if a handler ${how} (${protocol}, blocking ${blocking})`,
        {
          handler: file,
          protocol,
          blocking,
          kids: 1,
          env: { FAIL: `/${how}/${exception},${rejection}` },
          logs: [/^the (SCGI )?handler failed/],
        },
        async (t, served) => {
          await served.exchange({ send: scgiRequest })
          const seen = () => served.log.flatMap(({ msg }) => seenIn(msg))
          await waitUntil(() => seen().length > 0, 'the listener')
          t.strictSame(seen(), [expected])
        },
      )
