/** A reload loses no request that a distant client has on the wire. */

import { once } from 'node:events'
import { Agent, type IncomingMessage, request } from 'node:http'
import { type ClientHttp2Session, connect } from 'node:http2'
import { text } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import { openDelayedLink } from '../../support/clients/delayed-link.js'
import { nearHost } from '../../support/harness/distant-link.js'
import { letTimePass, withTimeout } from '../../support/harness/processes.js'
import { CliRun, fixture, startServer } from '../../support/harness/run.js'

const clientCount = 10

/** `npm run suite -- distant` provides a real link. Otherwise a relay delays the data. */
async function startBehindLink(t: Test, args: string[], env: NodeJS.ProcessEnv) {
  const near = process.env.SERVER_NSENTER_ARGS?.split(' ')
  if (near === undefined) {
    const run = await startServer(t, args, { env })
    const link = await openDelayedLink(run.address(), 50)
    t.teardown(link.close)
    return { run, url: link.url }
  }
  const options = { env, node: 'nsenter', flags: [...near, process.execPath] }
  const run = new CliRun(t, ['--listen', `${nearHost}:0`, '--kids', '1', ...args], options)
  return { run, url: `http://${(await run.ready()).addresses[0]}` }
}

async function start(t: Test, protocol: string, flags: string[] = [], env = {}) {
  const args = ['--reload-check', 'off', ...flags, fixture('drain/keep-alive.js'), protocol]
  const { run, url } = await startBehindLink(t, args, env)
  const agent = new Agent({ keepAlive: true })
  t.teardown(() => agent.destroy())
  const post = async (path = '/') =>
    (
      await once(request(url + path, { method: 'POST', agent }).end('x'), 'response')
    )[0] as IncomingMessage
  return { run, url, post, oldKid: String(run.kids[0]) }
}

test('reload: a POST right after a long response is answered', async (t) => {
  const { run, post, oldKid } = await start(t, 'http')
  const responses = await Promise.all(Array.from({ length: clientCount }, () => post('/long')))
  run.signal('SIGHUP')
  const answers = responses.map(async (response) => {
    await text(response)
    await new Promise(setImmediate)
    return post().then(text, String)
  })
  t.strictSame(await Promise.all(answers), Array(clientCount).fill(oldKid))
  await run.stop(t)
})

test('reload: busy keep-alive clients lose no POST', async (t) => {
  const { run, post, oldKid } = await start(t, 'http')
  async function postUntilReplaced() {
    let answer = oldKid
    for (let count = 0; count < 2_000 && answer === oldKid; count++)
      answer = await post().then(text).catch(String)
    return answer
  }
  await Promise.all(Array.from({ length: clientCount }, () => post().then(text)))
  const clients = Array.from({ length: clientCount }, postUntilReplaced)
  run.signal('SIGHUP')
  const answers = await withTimeout(Promise.all(clients), 'the new kid to answer')
  const newKid = run.kids.map(String).find((pid) => pid !== oldKid)
  t.strictSame(answers, Array(clientCount).fill(newKid))
  await run.stop(t)
})

test('reload: busy HTTP/2 clients get no REFUSED_STREAM', async (t) => {
  const { run, url, oldKid } = await start(t, 'http2')
  async function postUntilReplaced() {
    let session: ClientHttp2Session | undefined
    let answer = oldKid
    for (let count = 0; count < 2_000 && answer === oldKid; count++) {
      if (!session || session.closed || session.destroyed)
        session = connect(url).on('error', () => {})
      answer = await text(session.request({ ':method': 'POST' }).end('x')).catch(String)
    }
    session?.destroy()
    return answer
  }
  const clients = Array.from({ length: clientCount }, postUntilReplaced)
  run.signal('SIGHUP')
  const answers = await withTimeout(Promise.all(clients), 'the new kid to answer')
  const newKid = run.kids.map(String).find((pid) => pid !== oldKid)
  t.strictSame(answers, Array(clientCount).fill(newKid))
  await run.stop(t)
})

test('drainGrace: an app answers a client that pauses for longer than the default', async (t) => {
  const flags = ['--single', '--drain-grace', '1m', '--stop-timeout', '5m']
  const { run, post, oldKid } = await start(t, 'http', flags)
  await text(await post())
  run.signal('SIGHUP')
  await letTimePass(7_000)
  const response = await post()
  t.strictSame([response.headers.connection, await text(response)], ['close', oldKid])
  await run.logged(/^reloaded/)
  await run.stop(t)
})

test("drainGrace: leaves half of the timeout to an app's shutdown code", async (t) => {
  const flags = ['--drain-grace', '15s', '--stop-timeout', '16s']
  const { run, post } = await start(t, 'http', flags, { SAVE_MS: '5500' })
  await text(await post())
  await run.stop(t)
  t.match(run.outputTail, 'saved')
})
