/** Tests that a server keeps working when a deploy removes or replaces preforkd's own files. */

import { copyFileSync, linkSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'tap'
import { DeployDirectory, handlerSource, ServerUnderLoad } from '../../support/harness/deploy.js'
import { skipIfNodeIsShared } from '../../support/harness/peers.js'
import { waitUntil } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'
import { buildLastRelease, cliPathOf, currentCheckout, install, lastRelease } from './releases.js'

/** Kills every kid, and waits until all are replaced. */
async function killKids(server: ServerUnderLoad): Promise<void> {
  const { kids } = server
  for (const kid of kids) server.signal('SIGKILL', kid)
  const areNew = () => !server.kids.some((kid) => kids.includes(kid))
  await waitUntil(() => areNew() && server.kids.length === kids.length, 'new kids')
}

/** Deploys another handler, and reloads the server. */
async function reload(server: ServerUnderLoad, deploy: DeployDirectory): Promise<void> {
  deploy.write(handlerSource('two'))
  server.signal('SIGHUP')
  await server.waitForLog(/^reloaded: /)
  await server.waitForVersion('two')
}

function fetchPage(socketPath: string, path: string): Promise<string> {
  return new Promise((resolve, reject) => {
    get({ socketPath, path }, (response) => resolve(text(response))).on('error', reject)
  })
}

test('removed installation: the server keeps serving and answers ctl, even without its Node.js binary', {
  skip: skipIfNodeIsShared,
}, async (t) => {
  const deploy = new DeployDirectory(t)
  install(currentCheckout, deploy.path('release'))
  const node = deploy.path('node')
  try {
    linkSync(process.execPath, node)
  } catch {
    copyFileSync(process.execPath, node)
  }
  const control = deploy.path('control')
  const args = ['--handler', deploy.handler, '--kids', '2', '--control', control]
  const server = new ServerUnderLoad(t, args, undefined, {
    program: cliPathOf(deploy.path('release')),
    node,
  })
  await server.waitForLog(/^ready: /)
  rmSync(deploy.path('release'), { recursive: true })
  rmSync(node)

  const ctl = new CliRun(t, ['ctl', '--control', control, 'status'])
  t.equal(await ctl.end(t), 0, ctl.stderr)
  t.match(await fetchPage(control, '/'), /<!doctype html>/i)
  t.match(await fetchPage(control, '/metrics'), 'preforkd_')
  await killKids(server)
  await server.waitForVersion('one')
  await reload(server, deploy)

  rmSync(deploy.handler)
  server.signal('SIGHUP')
  t.match(await server.waitForLog(/^reload failed: /), `handler ${deploy.handler} does not exist`)
  t.match(await server.ask(), /^two /, 'the old kids keep serving')
  await server.end(t)
})

test(`replaced installation: ${lastRelease.version} and this release can overwrite each other while one is running`, async (t) => {
  const oldRelease = buildLastRelease()
  for (const [running, installed] of [
    [oldRelease, currentCheckout],
    [currentCheckout, oldRelease],
  ] as const) {
    const deploy = new DeployDirectory(t)
    const folder = deploy.path('release')
    install(running, folder)
    const args = ['--handler', deploy.handler, '--kids', '2']
    const server = new ServerUnderLoad(t, args, undefined, { program: cliPathOf(folder) })
    await server.waitForLog(/^ready: /)
    rmSync(folder, { recursive: true })
    install(installed, folder)
    await killKids(server)
    await server.waitForVersion('one')
    await reload(server, deploy)
    await server.end(t)
  }
})

test('symlinked directory: a reload and an upgrade follow the symlink', async (t) => {
  const deploy = new DeployDirectory(t)
  const currentPath = deploy.path('current')
  const useRelease = (name: string) => {
    install(currentCheckout, join(deploy.path(name), 'node_modules/preforkd'))
    deploy.write(
      `import { readFileSync } from 'node:fs'
      export default (s) => s.end(readFileSync('name', 'utf8') + ' ' + process.pid)`,
      `${name}/h.mjs`,
    )
    deploy.write(name, `${name}/name`)
    symlinkSync(name, deploy.path('next'))
    renameSync(deploy.path('next'), currentPath)
  }
  useRelease('one')
  const server = new ServerUnderLoad(t, ['--handler', 'h.mjs', '--kids', '1'], undefined, {
    program: 'node_modules/preforkd/dist/cli/main.js',
    cwd: currentPath,
    env: { PWD: currentPath },
  })
  await server.waitForLog(/^ready: /)
  t.match(await server.ask(), /^one /)
  useRelease('two')
  rmSync(deploy.path('one'), { recursive: true })
  server.signal('SIGHUP')
  await server.waitForLog(/^reloaded: /)
  t.match(await server.ask(), /^two /)
  useRelease('three')
  rmSync(deploy.path('two'), { recursive: true })
  server.signal('SIGUSR2')
  await server.waitForLog(/^ready: /, 2)
  await server.waitForVersion('three')
  await server.end(t)
})
