/** Limits of docs/reference/limits.md in which plain `node` or node:cluster is no better. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { Connection, sendRequest } from '../../support/clients/http.js'
import { freePort, shortTempDirectory } from '../../support/harness/addresses.js'
import { CliRun } from '../../support/harness/run.js'
import { fixture } from '../../support/harness/test-process.js'

async function runUnderNode(t: Test, source: string) {
  const port = await freePort()
  const program = join(shortTempDirectory(t), 'app.cjs')
  const listen = `const listen = (listener) =>
    require('node:http').createServer(listener).listen(${port}, '127.0.0.1', () => console.log('up'))`
  writeFileSync(program, `${listen}\n${source}`)
  const run = new CliRun(t, [], { program })
  await run.waitForOutput('up')
  return { run, port }
}

test('under node, the listeners of a shared signal see the context of the client that aborts it', async (t) => {
  const { run, port } = await runUnderNode(
    t,
    `const users = require(${JSON.stringify(fixture('contexts/private-stack.cjs'))})
    const controller = new AbortController()
    listen(({ url }, response) => users.runAs(url, () => {
      if (url === '/bob') controller.abort()
      else controller.signal.onabort = () => console.log(url, 'sees', users.read())
      response.end()
    }))`,
  )
  for (const path of ['/alice', '/bob']) await sendRequest(port, path)
  await run.waitForOutput('sees')
  t.match(run.stdout, '/alice sees /bob')
})

test('under node, a graceful restart loses a call that needs an answer from its client, as in MCP sampling', async (t) => {
  const { run, port } = await runUnderNode(
    t,
    `let call
    const server = listen(({ url }, response) => {
      if (url === '/answer') return response.end(void call.end('result'))
      call = response
      console.log('called')
    })
    process.on('SIGTERM', () => console.log('closing', server.close().listening))`,
  )
  const call = sendRequest(port, { method: 'POST', path: '/call' })
  await run.waitForOutput('called')
  run.signal('SIGTERM')
  await run.waitForOutput('closing')
  t.equal((await sendRequest(port, { method: 'POST', path: '/answer' })).failed, 'refused')
  await run.signalAndWait('SIGKILL')
  t.equal((await call).status, 0)
})

test('under node:cluster, one broken worker of two fails most requests on keep-alive connections', async (t) => {
  const { run, port } = await runUnderNode(
    t,
    `const cluster = require('node:cluster')
    if (cluster.isPrimary) for (const _ of [1, 2]) cluster.fork()
    else listen(({ url }, response) => {
      if (cluster.worker.id === 1) response.writeHead(500).end()
      else if (url === '/slow') setTimeout(() => response.end(), 200)
      else response.end()
    })`,
  )
  await run.waitForOutput('up', 2)
  const connections = Array.from({ length: 8 }, () => new Connection(port))
  for (const connection of connections) await connection.request('/')
  const statuses: number[] = []
  await Promise.all(
    connections.map(async (connection) => {
      while (statuses.length < 100) statuses.push((await connection.request('/slow')).status)
      await connection.disconnect()
    }),
  )
  const failures = statuses.filter((status) => status === 500).length
  t.ok(failures > statuses.length / 2 && statuses.includes(200), `${failures} have failed`)
})
