/**
 * What a new user tries first, with nothing that needs Linux. These tests matter most on macOS, and
 * in `npm run suite -- posix`.
 */

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { connect } from 'node:tls'
import { type Test, test } from 'tap'
import { fetchBody, sendRequest } from '../../support/clients/http.js'
import { connectTo, resolveEndpoint } from '../../support/clients/tcp.js'
import { freePort, shortTempDirectory } from '../../support/harness/addresses.js'
import { makeCertificate } from '../../support/harness/certificates.js'
import { skipIfMissing } from '../../support/harness/peers.js'
import { killAll, waitUntil, withTimeout } from '../../support/harness/processes.js'
import { CliRun, fixture, startServer } from '../../support/harness/run.js'
import { cliPath, TestProcess } from '../../support/harness/test-process.js'
import { unexpectedWarnings } from '../../support/harness/unexpected-warnings.js'

const ownPidApp = fixture('apps/own-pid.cjs')

function writeScript(t: Test, name: string, source: string): string {
  const path = join(shortTempDirectory(t), name)
  writeFileSync(path, source)
  return path
}

async function stopWithoutWarnings(t: Test, run: CliRun): Promise<void> {
  await run.stop(t)
  t.strictSame(unexpectedWarnings(run.log), [])
}

test('first steps: an app starts, reloads and stops without a warning', async (t) => {
  const run = await startServer(t, [ownPidApp])
  const firstPid = await fetchBody(run.address())
  run.signal('SIGHUP')
  await run.logged(/^reloaded/)
  t.not(await fetchBody(run.address()), firstPid)
  await stopWithoutWarnings(t, run)
})

test('first steps: a reload under traffic refuses a release that answers 500', async (t) => {
  const release = (status: number) =>
    `require('node:http').createServer((_, response) => response.writeHead(${status}).end()).listen(3000)`
  const app = writeScript(t, 'app.cjs', release(200))
  const run = await startServer(t, [app])
  const getStatus = async () => (await sendRequest(run.address())).status
  for (let count = 0; count < 50; count++) await getStatus()
  writeFileSync(app, release(500))
  run.signal('SIGHUP')
  const hasEnded = () => run.lines(/^reloaded|^reload.* failed/).length > 0
  await waitUntil(async () => (await getStatus()) !== undefined && hasEnded(), 'the verdict')
  t.strictSame(run.lines(/^reloaded/), [])
  await waitUntil(async () => (await getStatus()) === 200, 'the old release to answer')
  await run.stop(t)
})

test('first steps: a client that half-closes gets its answer', async (t) => {
  const handler = writeScript(t, 'h.mjs', "export default (_, response) => { response.end('hi') }")
  const run = await startServer(t, ['--handler', handler, '--protocol', 'http'])
  const socket = connectTo(run.address()).end('GET / HTTP/1.0\r\n\r\n')
  t.match(await withTimeout(text(socket), 'the answer'), /\r\n\r\nhi$/)
  await stopWithoutWarnings(t, run)
})

test('first steps: a handler answers over TLS', { skip: skipIfMissing('openssl') }, async (t) => {
  const { cert, key, pem } = makeCertificate(shortTempDirectory(t))
  const handler = writeScript(t, 'h.mjs', "export default (socket) => { socket.end('hi') }")
  const tlsFlags = ['--listen', '127.0.0.1:0?tls', '--tls-cert', cert, '--tls-key', key]
  const run = new CliRun(t, ['--kids', '1', '--handler', handler, ...tlsFlags])
  const port = Number(/:(\d+)/.exec((await run.ready()).addresses.join())?.[1])
  const socket = connect({ host: '127.0.0.1', port, servername: 'localhost', ca: pem })
  t.equal(await withTimeout(text(socket), 'the answer'), 'hi')
  await run.stop(t)
})

test('first steps: an app that calls cluster.fork() serves from its worker', async (t) => {
  const app = writeScript(
    t,
    'app.cjs',
    `const cluster = require('node:cluster')
    if (cluster.isPrimary) cluster.fork()
    else require('node:http').createServer((_, response) => response.end('worker')).listen(3000)`,
  )
  const run = await startServer(t, [app])
  t.equal(await fetchBody(run.address()), 'worker')
  await stopWithoutWarnings(t, run)
})

test('first steps: after an upgrade, a new parent serves the same port', async (t) => {
  const run = await startServer(t, ['--upgrade', ownPidApp])
  const firstPid = await fetchBody(run.address())
  run.signal('SIGUSR2')
  const newParent = Number((await run.logged(/^ready: /, 2)).pid)
  t.teardown(() => t.passing() || killAll([newParent]))
  await waitUntil(() => run.exit !== undefined, 'the old parent to exit')
  t.not(await fetchBody(run.address()), firstPid)
  process.kill(newParent, 'SIGTERM')
  t.equal(await run.end(t), 0)
})

/** Runs a command on a new terminal, and types Ctrl-C when it prints `working`. */
const typeCtrlC = `
import os, pty, sys
pid, terminal = pty.fork()
if pid == 0:
    os.execv(sys.argv[1], sys.argv[1:])
output, has_typed = b'', False
try:
    while chunk := os.read(terminal, 4096):
        os.write(1, chunk)
        output += chunk
        if b'working' in output and not has_typed:
            has_typed = os.write(terminal, b'\\x03')
except OSError:
    pass
os.waitpid(pid, 0)`

test('first steps: Ctrl-C lets a running request finish, and the app clean up', {
  skip: skipIfMissing('python3'),
}, async (t) => {
  const port = await freePort()
  const app = writeScript(
    t,
    'app.cjs',
    `const fs = require('node:fs')
    require('node:http').createServer((request, response) => {
      console.log('working')
      request.resume().on('end', () => response.end('hi'))
    }).listen(${port}, '127.0.0.1')
    process.on('SIGTERM', () => {
      fs.writeFileSync(__filename, 'cleaned up')
      process.exit()
    })`,
  )
  const command = [process.execPath, cliPath, '--kids', '1', app]
  const terminal = new TestProcess(['python3', '-c', typeCtrlC, ...command])
  t.teardown(() => terminal.killAll())
  await terminal.waitForOutput('ready: ')
  const socket = connectTo(resolveEndpoint(port))
  socket.write('POST / HTTP/1.0\r\nContent-Length: 1\r\n\r\n')
  await terminal.waitForOutput('stops gracefully')
  socket.write('x')
  t.match(await withTimeout(text(socket), 'the answer'), /\r\n\r\nhi$/)
  await withTimeout(terminal.ended, 'the server to stop')
  t.equal(readFileSync(app, 'utf8'), 'cleaned up')
})
