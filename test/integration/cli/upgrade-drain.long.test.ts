/** The old parent of an upgrade, while a client keeps it alive. */

import { once } from 'node:events'
import { type Test, test } from 'tap'
import { connectTo } from '../../support/clients/tcp.js'
import { DeployDirectory } from '../../support/harness/deploy.js'
import { childPids, isAlive, letTimePass, waitUntil } from '../../support/harness/processes.js'
import { startServer } from '../../support/harness/run.js'

const handler = (serve: string) => `export default (socket) => void ${serve}
export const teardown = () => console.log('saved')`

async function upgradeWithClient(t: Test, flags: string[]) {
  const deploy = new DeployDirectory(t, handler("socket.resume().write('hi')"))
  const args = ['--handler', deploy.handler, '--upgrade', 'on', '--leave-timeout', '10m']
  const run = await startServer(t, [...args, ...flags])
  const client = connectTo(run.address()).on('error', () => {})
  t.teardown(() => client.destroy())
  await once(client, 'readable')
  run.signal('SIGUSR2')
  const newParent = (await run.logged(/^upgrade: the new parent is up/)).heir as number
  await run.logged(/^hands over/)
  return { run, client, newParent }
}

test('upgrade: a stop reaches the old parent, and waits for its shutdown code', async (t) => {
  const { run, newParent } = await upgradeWithClient(t, ['--stop-timeout', '4s'])
  const oldKids = run.kids.filter((pid) => pid !== newParent)
  process.kill(newParent, 'SIGTERM')
  await waitUntil(() => !isAlive(newParent), 'the new parent to exit')
  t.strictSame(oldKids.map(isAlive), [false])
  await run.waitForOutput('saved', 2)
  t.equal(await run.end(t), 0)
})

test('upgrade: a stop reaches the first parent after a second upgrade', async (t) => {
  const { run, newParent } = await upgradeWithClient(t, ['--stop-timeout', '2s'])
  process.kill(newParent, 'SIGUSR2')
  const { heir } = await run.logged(/^upgrade: the new parent is up/, 2)
  await waitUntil(() => childPids(newParent).length < 2, "the second parent's kid to exit")
  process.kill(heir as number, 'SIGTERM')
  t.equal(await run.end(t), 0)
})

test('upgrade: the old parent keeps its clients during stopDelay', async (t) => {
  const flags = ['--stop-delay', '10m', '--stop-timeout', '1s']
  const { run, client, newParent } = await upgradeWithClient(t, flags)
  client.resume()
  process.kill(newParent, 'SIGTERM')
  await letTimePass(2_000)
  t.ok(client.readable)
  process.kill(newParent, 'SIGQUIT')
  t.equal(await run.end(t), 0)
})

test('upgrade: a quick stop ends the graceful stop of the old parent', async (t) => {
  const { run, newParent } = await upgradeWithClient(t, ['--stop-timeout', '10m'])
  process.kill(newParent, 'SIGTERM')
  await run.waitForOutput('saved')
  process.kill(newParent, 'SIGQUIT')
  t.equal(await run.end(t), 0)
})

test('upgrade: a stop gives up on an old parent that is suspended, and says so', async (t) => {
  const { run, newParent } = await upgradeWithClient(t, ['--stop-timeout', '1s'])
  run.signal('SIGSTOP')
  process.kill(newParent, 'SIGTERM')
  await run.logged(/^the old parent of the upgrade has not stopped in time/)
  await waitUntil(() => !isAlive(newParent), 'the new parent to exit')
  run.signal('SIGCONT')
  t.equal(await run.end(t), 0)
})

test('upgrade: with reloadStep 0, new clients do not wait for a slow download', async (t) => {
  const deploy = new DeployDirectory(t, handler('socket.end(Buffer.alloc(2e6))'))
  const flags = ['--upgrade', 'on', '--kids', '2', '--reload-step', '0', '--leave-timeout', '10m']
  const run = await startServer(t, ['--handler', deploy.handler, ...flags])
  const client = connectTo(run.address())
  await once(client, 'readable')
  const reader = setInterval(() => client.read(5_000), 100)
  t.teardown(() => clearInterval(reader))
  run.signal('SIGUSR2')
  const { heir } = await run.logged(/^upgrade: the new parent is up/)
  t.ok(client.bytesRead < 1.5e6, 'the download is still under way')
  await once(client.resume(), 'end')
  t.equal(client.bytesRead, 2e6)
  client.destroy()
  process.kill(heir as number, 'SIGTERM')
  t.equal(await run.end(t), 0)
})
