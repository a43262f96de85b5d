/** A preloaded module opens sockets whose DNS lookup ends only after the kid has patched Node.js. */

import { join } from 'node:path'
import { test } from 'tap'
import { fetchBody } from '../../support/clients/http.js'
import { fixture, startServer } from '../../support/harness/run.js'

/** Holds back each lookup until the kid's patches are in place. */
const preloadSource = `
  import cluster from 'node:cluster'
  import { createSocket } from 'node:dgram'
  import dns from 'node:dns'
  import { createServer } from 'node:http'
  const { lookup } = dns
  const lateLookup = (...args) =>
    cluster.worker === undefined ? setImmediate(lateLookup, ...args) : lookup(...args)
  dns.lookup = lateLookup
  const server = createServer((_, response) => response.end('side ' + process.pid))
  server.listen(0, '127.0.0.1', () => console.log('tcp port', server.address().port)).unref()
  const socket = createSocket('udp4').on('message', (text) => console.log('udp got ' + text))
  socket.bind(0, '127.0.0.1', () => socket.send('itself', socket.address().port, '127.0.0.1')).unref()`

test('--import: a listen() or bind() with a host completes in every kid', async (t) => {
  const preload = join(t.testdir({ 'side.mjs': preloadSource }), 'side.mjs')
  const run = await startServer(t, [
    '--kids',
    '2',
    '--import',
    preload,
    fixture('apps/own-pid.cjs'),
  ])
  await run.waitForOutput('udp got itself', 2)
  await run.waitForOutput('tcp port', 2)
  const ports = (run.stdout + run.stderr).match(/(?<=tcp port )\d+/g) ?? []
  const answers = await Promise.all(ports.map((port) => fetchBody(`127.0.0.1:${port}`)))
  t.strictSame(answers.sort(), run.kids.map((pid) => `side ${pid}`).sort())
  await run.stop(t)
})
