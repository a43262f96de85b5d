/** A request that has waited for a slot starts on an empty stack, and still runs as under node. */

import { once } from 'node:events'
import { connect as connectHttp2, constants } from 'node:http2'
import { text } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import { Connection, fetchBody } from '../../support/clients/http.js'
import { portOf } from '../../support/clients/tcp.js'
import { type CliRun, fixture, startServer } from '../../support/harness/run.js'

function startApp(t: Test, server: string): Promise<CliRun> {
  const flags = ['--kids', '1', '--slots', '1', '--node-args=--allow-natives-syntax']
  return startServer(t, [...flags, fixture('contexts/queued.cjs')], { env: { SERVER: server } })
}

let holderCount = 0

/** Takes a slot, and returns the function that frees it. */
async function holdSlot(run: CliRun): Promise<() => Promise<unknown>> {
  const path = `/hold?${holderCount++}`
  const client = run.client({ send: `POST ${path} HTTP/1.0\r\nContent-Length: 1\r\n\r\n` })
  await run.waitForOutput(`began ${path};`)
  return () => {
    client.send('z')
    return client.outcome
  }
}

/** Lets the requests wait in the kid, each on a connection of its own. Returns their responses. */
async function sendQueued(run: CliRun, paths: readonly string[]): Promise<string[]> {
  const connections = paths.map(() => new Connection(run.address()))
  for (const connection of connections) await connection.request('/')
  const freeSlot = await holdSlot(run)
  const responses = connections.map((connection, index) => connection.request(paths[index]))
  for (const path of paths) await run.waitForOutput(`arrived ${path};`)
  await freeSlot()
  const texts = (await Promise.all(responses)).map((response) => response.text)
  await Promise.all(connections.map((connection) => connection.disconnect()))
  return texts
}

test('queued HTTP/1 requests', async (t) => {
  const run = await startApp(t, 'http')

  await t.test('a queued request runs its ticks before its promises', async (t) => {
    t.strictSame(await sendQueued(run, ['/order?1', '/order?2']), ['tick,promise', 'tick,promise'])
  })

  await t.test('the exception of a queued request reaches its own domain', async (t) => {
    t.strictSame(await sendQueued(run, ['/throw?ann', '/?bob', '/throw?cy']), [
      'ann has caught ann',
      'ok',
      'cy has caught cy',
    ])
    t.notMatch(run.stdout + run.stderr, /uncaught|unhandled/)
  })

  await t.test('a queued upload that throws keeps its user, and gets no more input', async (t) => {
    const proxy = run.client({ send: 'GET /?first HTTP/1.1\r\nHost: a\r\n\r\n' })
    await proxy.waitFor(/ok$/)
    const freeSlot = await holdSlot(run)
    proxy.send('POST /upload?second HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n')
    await run.waitForOutput('arrived /upload?second;')
    await freeSlot()
    await run.waitForOutput('began /upload?second;')
    proxy.send('1\r\n1\r\n1\r\n?\r\n1\r\n3\r\n0\r\n\r\n')
    await run.waitForOutput('uncaught as')
    await proxy.drop()
    t.equal(await fetchBody(run, '/?last'), 'ok', 'the slot is free again')
    await run.waitForOutput('began /?last;')
    const output = run.stdout + run.stderr
    // Node.js 26 joins the chunks of one read.
    t.match(output.match(/got .*?;/g)?.join(' '), /^(got 1; got \?;|got 1\?3;)$/)
    // As under node: from Node.js 24 on, `enterWith` does not outlast its callback.
    t.match(output, /uncaught as (second|undefined);/)
  })

  await t.test("a kid that has queued requests keeps V8's fast path for promises", async (t) => {
    t.equal(await fetchBody(run, '/protector'), 'true')
  })

  await run.stop(t)
})

test('queued HTTP/2 streams that are cancelled with the running one free the slot', async (t) => {
  const run = await startApp(t, 'http2')
  const url = `http://127.0.0.1:${portOf(run.address())}`
  for (const cancelled of ['streams', 'session']) {
    const session = connectHttp2(url).on('error', () => {})
    const paths = [1, 2, 3, 4].map((number) => `/events?${cancelled}-${number}`)
    const streams = paths.map((path) => session.request({ ':path': path }).on('error', () => {}))
    await once(streams[0]?.resume() as NodeJS.EventEmitter, 'response')
    await run.waitForOutput(`arrived ${paths.at(-1)};`)
    if (cancelled === 'session') session.destroy()
    else for (const stream of streams) stream.close(constants.NGHTTP2_CANCEL)
    const next = cancelled === 'session' ? connectHttp2(url) : session
    t.equal(await text(next.request({ ':path': '/' })), 'ok', `after cancelling the ${cancelled}`)
    await new Promise<void>((resolve) => next.close(resolve))
  }
  await run.stop(t)
})
