/** `killChildren`: the processes that a kid has started end with it. */

import { readFileSync } from 'node:fs'
import { type Test, test } from 'tap'
import { DeployDirectory } from '../../support/harness/deploy.js'
import { isAlive, waitUntil } from '../../support/harness/processes.js'
import { CliRun, startServer } from '../../support/harness/run.js'

/** Starts a plain child, one that ignores SIGTERM, and a detached one with a child of its own. */
const appSource = `import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'

async function start(script, detached) {
  const child = spawn('sh', ['-c', script], { detached, stdio: ['ignore', 'pipe', 'ignore'] })
  const [pid] = await once(child.stdout, 'data')
  child.stdout.destroy()
  child.unref()
  return Number(pid)
}
const pids = {
  plain: await start('echo $$; exec sleep 600'),
  stubborn: await start('trap "" TERM; echo $$; exec sleep 600'),
  detached: await start('sleep 600 & echo $!; wait', true),
}
writeFileSync('children-' + process.pid, JSON.stringify(pids))
createServer().listen(0, '127.0.0.1')
`

async function startApp(t: Test, killChildren: 'on' | 'off') {
  const deploy = new DeployDirectory(t, appSource)
  const flags = ['--kids', '1', '--kill-children', killChildren]
  const run = new CliRun(t, [...flags, deploy.handler], { cwd: deploy.directory })
  await run.ready()
  const childrenOf = (kid: number | undefined): Record<'plain' | 'stubborn' | 'detached', number> =>
    JSON.parse(readFileSync(deploy.path(`children-${kid}`), 'utf8'))
  return { run, childrenOf }
}

function waitForExits(pids: readonly number[]): Promise<void> {
  return waitUntil(() => !pids.some(isAlive), 'the children to exit')
}

test("killChildren: a reload ends only the old kid's children, and a stop the rest", async (t) => {
  const { run, childrenOf } = await startApp(t, 'on')
  const [oldKid] = run.kids
  run.signal('SIGHUP')
  await run.logged(/^reloaded: /)
  await waitForExits(Object.values(childrenOf(oldKid)))
  const newChildren = Object.values(childrenOf(run.kids[0]))
  t.ok(newChildren.every(isAlive))
  t.equal(await run.signalAndWait('SIGTERM'), 0)
  await waitForExits(newChildren)
  await run.end(t)
})

test('killChildren: the process group of a kid that is killed ends too', async (t) => {
  const { run, childrenOf } = await startApp(t, 'on')
  const [kid = 0] = run.kids
  const { plain, stubborn } = childrenOf(kid)
  process.kill(kid, 'SIGKILL')
  await waitForExits([plain, stubborn])
  t.equal(await run.signalAndWait('SIGTERM'), 0)
})

test('killChildren: by default, children outlive their kid, as under node', async (t) => {
  const { run, childrenOf } = await startApp(t, 'off')
  const children = Object.values(childrenOf(run.kids[0]))
  t.equal(await run.signalAndWait('SIGTERM'), 0)
  t.ok(children.every(isAlive))
})

const spawnLine =
  "fs.writeFileSync('child', String(spawn('sleep', ['600'], { detached: true, stdio: 'ignore' }).pid))"

for (const [title, ending] of [
  ['just before process.exit()', `${spawnLine}; process.exit(0)`],
  ['in an exit listener', `process.on('exit', () => ${spawnLine}); process.exit(0)`],
  ['just before a SIGKILL', `${spawnLine}; process.kill(process.pid, 'SIGKILL')`],
] as const)
  test(`killChildren: ends a detached child that was spawned ${title}`, async (t) => {
    const deploy = new DeployDirectory(
      t,
      `import { spawn } from 'node:child_process'
      import fs from 'node:fs'
      export default () => { ${ending} }`,
    )
    const run = await startServer(t, ['--kill-children', 'on', '--handler', deploy.handler], {
      cwd: deploy.directory,
    })
    await run.exchange()
    await run.logged(/^kid 1 /)
    await waitForExits([Number(readFileSync(deploy.path('child'), 'utf8'))])
    await run.stop(t)
  })
