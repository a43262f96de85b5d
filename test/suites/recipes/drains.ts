/** Checks that a drain loses nothing of the real ws, Piscina and log4js. */

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { fetchBody } from '../../support/clients/http.js'
import { portOf } from '../../support/clients/tcp.js'
import { letTimePass, withTimeout } from '../../support/harness/processes.js'
import { cliPath, TestProcess } from '../../support/harness/test-process.js'
import { unexpectedWarnings } from '../../support/harness/unexpected-warnings.js'

/** Runs CommonJS code that defines `server`. `use` must start a stop, in which nothing may warn. */
async function runApp(
  folder: string,
  flags: string,
  code: string,
  use: (run: TestProcess) => Promise<void>,
): Promise<void> {
  const app = join(folder, 'drained.cjs')
  writeFileSync(app, `const http = require('node:http')\n${code}\nserver.listen(0, '127.0.0.1')`)
  const args = ['--listen', '127.0.0.1:0', ...flags.split(' '), app]
  const run = new TestProcess([process.execPath, cliPath, ...args], { cwd: folder })
  try {
    await run.ready()
    await use(run)
    assert.equal(await withTimeout(run.ended, 'the server to stop'), 0)
    assert.deepEqual(unexpectedWarnings(run.log), [])
  } finally {
    run.killAll()
  }
}

/** The client sends heartbeats, and reads a large message only once a reload has begun. */
function checkWs(folder: string, shutdownCode: string): Promise<void> {
  const { WebSocket } = createRequire(join(folder, '/'))('ws')
  const code = `const server = http.createServer()
new (require('ws').WebSocketServer)({ server }).on('connection', (client) => client.send(Buffer.alloc(16e6)))
${shutdownCode}`
  return runApp(folder, '--kids 1', code, async (run) => {
    const client = new WebSocket(`ws://127.0.0.1:${portOf(run)}`)
    await withTimeout(once(client, 'open'), 'the upgrade')
    client.pause()
    const heartbeats = setInterval(() => client.send('heartbeat'), 20).unref()
    run.signal('SIGHUP')
    await run.logged(/^kid 1 leaves/)
    await letTimePass(2_000)
    const received = once(client, 'message')
    client.resume()
    const [message] = await withTimeout(received, 'the message')
    clearInterval(heartbeats)
    assert.equal(message.length, 16e6)
    run.signal('SIGTERM')
  })
}

/** The first client arrives while the threads still start. `/task` waits, and uses no CPU time. */
function checkPiscina(folder: string): Promise<void> {
  writeFileSync(
    join(folder, 'task.cjs'),
    `Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500)
module.exports = (ms) => require('node:timers/promises').setTimeout(ms)`,
  )
  const code = `const pool = new (require('piscina'))({ filename: __dirname + '/task.cjs', minThreads: 2 })
const server = http.createServer(async ({ url }, response) => {
  if (url === '/task') pool.run(2_000).then(() => console.log('task is done'))
  else await Promise.all([pool.run(0), pool.run(0)])
  response.end()
})`
  return runApp(folder, '--single', code, async (run) => {
    await fetchBody(run)
    await letTimePass(2_000)
    await fetchBody(run, '/task')
    run.signal('SIGHUP')
    await run.logged(/^reloaded/)
    assert.match(run.stdout + run.stderr, /task is done/)
    // An idle pool that looked busy would end with a warning.
    await fetchBody(run)
    run.signal('SIGTERM')
  })
}

/** The primary's requests end first. */
async function checkLog4js(folder: string, shutdownCode: string): Promise<void> {
  const file = join(folder, 'drained.log')
  writeFileSync(file, '')
  const code = `const log4js = require('log4js').configure({
  appenders: { file: { type: 'file', filename: 'drained.log' } },
  categories: { default: { appenders: ['file'], level: 'info' } },
})
const { isPrimary } = require('node:cluster')
const server = http.createServer((_, response) => {
  console.log('holding')
  setTimeout(() => response.end(log4js.getLogger().info('paid', isPrimary)), isPrimary ? 500 : 2_000)
})
${shutdownCode}`
  await runApp(folder, '--kids 2 --pick fair', code, async (run) => {
    const responses = Array.from({ length: 6 }, () => fetchBody(run))
    await run.waitForOutput('holding', 6)
    run.signal('SIGTERM')
    await Promise.all(responses)
  })
  const lines = readFileSync(file, 'utf8')
  assert.match(lines, /paid false/)
  assert.equal(lines.match(/paid/g)?.length, 6)
}

/** `folder` has the packages installed. */
export function createDrainScenarios(folder: string): Record<string, () => Promise<void>> {
  const onSigterm = (code: string) => `process.on('SIGTERM', () => ${code})`
  return {
    'drain, ws': () => checkWs(folder, ''),
    'drain, ws with a listener': () => checkWs(folder, onSigterm('process.exit()')),
    'drain, Piscina': () => checkPiscina(folder),
    'drain, log4js': () => checkLog4js(folder, ''),
    'drain, log4js with a listener': () =>
      checkLog4js(folder, onSigterm('log4js.shutdown(() => process.exit())')),
  }
}
