/** Messages and the shared store, between the old and the new kids of an upgrade. */

import { createInterface } from 'node:readline'
import { type Test, test } from 'tap'
import { connectTo } from '../../support/clients/tcp.js'
import { DeployDirectory } from '../../support/harness/deploy.js'
import { childPids, isAlive, waitUntil, withTimeout } from '../../support/harness/processes.js'
import { type CliRun, startServer } from '../../support/harness/run.js'
import { unexpectedWarnings } from '../../support/harness/unexpected-warnings.js'

const upgradeFlags = ['--upgrade', 'on', '--leave-timeout', '10m']

/** A connection that exchanges lines, and keeps its kid alive. The kid sends the first one. */
async function connect(t: Test, run: CliRun) {
  const socket = connectTo(run.address()).on('error', () => {})
  t.teardown(() => void socket.destroy())
  const lines = createInterface(socket)[Symbol.asyncIterator]()
  const read = async (): Promise<string> => (await withTimeout(lines.next(), 'a line')).value
  return { socket, read, parent: Number(await read()) }
}

/** Upgrades a parent, and connects to a kid of its successor. */
async function upgrade(t: Test, run: CliRun, parent: number) {
  const count = run.lines(/^hands over/).length
  process.kill(parent, 'SIGUSR2')
  await run.logged(/^hands over/, count + 1)
  const client = await connect(t, run)
  t.not(client.parent, parent)
  return client
}

test('upgrade: the kids of three parents share one counter, and all broadcasts', async (t) => {
  const { handler } = new DeployDirectory(
    t,
    `export default (socket, kid) => {
      socket.write(process.ppid + '\\n')
      socket.on('close', kid.on('n', (n) => socket.write(n + '\\n')))
      socket.on('data', async () => kid.broadcast('n', await kid.store.increment('n')))
      socket.on('end', () => socket.end())
    }`,
  )
  const flags = ['--handler', handler, '--kids', '1', '--messages', 'on']
  const run = await startServer(t, [...flags, ...upgradeFlags])
  const first = await connect(t, run)
  const second = await upgrade(t, run, first.parent)
  const third = await upgrade(t, run, second.parent)
  let count = 0
  const countInTurn = async (...clients: (typeof first)[]) => {
    for (const { socket } of [...clients, ...clients]) {
      socket.write('count')
      const numbers = await Promise.all(clients.map(({ read }) => read()))
      t.strictSame(numbers, Array(clients.length).fill(String(++count)))
    }
  }
  await countInTurn(first, second, third)
  second.socket.end()
  await waitUntil(() => childPids(second.parent).length < 2, "the second parent's kid to exit")
  await countInTurn(first, third)
  first.socket.end()
  await waitUntil(() => ![first.parent, second.parent].some(isAlive), 'the old parents to exit')
  await countInTurn(third)
  third.socket.end()
  process.kill(third.parent, 'SIGTERM')
  t.equal(await run.end(t), 0)
  t.strictSame(unexpectedWarnings(run.log), [])
})

test('upgrade: a large process.send() reaches old and new kids, but only one primary', async (t) => {
  const deploy = new DeployDirectory(t)
  deploy.write(
    `const sockets = new Set()
    require('node:cluster').on('message', (_, text) => console.log('primary got', text.length))
    process.on('message', (text) => sockets.forEach((each) => each.write(text.length + '\\n')))
    require('node:net').createServer((socket) => {
      sockets.add(socket.on('close', () => sockets.delete(socket)))
      socket.on('data', (length) => process.send('x'.repeat(length))).write(process.ppid + '\\n')
    }).listen(process.env.PORT)`,
    'app.cjs',
  )
  const run = await startServer(t, ['--kids', '2', ...upgradeFlags, deploy.path('app.cjs')])
  const old = await connect(t, run)
  const successor = await upgrade(t, run, old.parent)
  old.socket.write('3000000')
  t.equal(await successor.read(), '3000000')
  successor.socket.write('2000000')
  t.equal(await old.read(), '2000000')
  await run.waitForOutput('primary got 2000000')
  for (const { socket } of [old, successor]) socket.end()
  process.kill(successor.parent, 'SIGTERM')
  t.equal(await run.end(t), 0)
  t.equal(`${run.stdout}${run.stderr}`.split('primary got 2000000').length, 2)
})
