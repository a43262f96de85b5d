/**
 * Starts the servers of the overload benchmark, each with two workers and otherwise default
 * settings.
 */

import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { freePort } from '../../harness/addresses.js'
import { buildNext, installManifest } from '../../programs/folder.js'
import { noTelemetry, packages, writeWattProject } from '../process-managers.js'
import { startProxy } from '../proxies.js'
import { type RunningServer, siblingPath, startCommand } from '../servers.js'
import type { OverloadArguments, Page, Route, Server } from './arguments.js'
import { type Address, warmUp } from './load.js'

const workerCount = 2

/** A warmed-up server, behind nginx if the route requires it. */
export interface Target {
  readonly port: number
  /** Kills without draining, because a collapsed server has minutes of work queued. */
  kill(): Promise<void>
}

/** Installs the third-party packages outside the project, and returns their folder. */
export function installPackages(): string {
  return installManifest(
    'preforkd-overload',
    JSON.stringify({
      private: true,
      // npm skips optional packages that need a newer Node.js, so a different version must trigger
      // a reinstall.
      description: `for Node.js ${process.versions.node.split('.')[0]}`,
      optionalDependencies: { ...packages, fastify: '5.12.8', '@fastify/under-pressure': '9.2.0' },
    }),
  )
}

/** Returns why a server cannot be benchmarked, or undefined if it can. */
export function skipReason(folder: string, server: Server, route: Route): string | undefined {
  if (server === 'watt' && route === 'nginx-unix') return 'it listens only at ports'
  const requiredPackages: Partial<Record<Server, string>> = {
    pm2: 'pm2',
    watt: 'wattpm',
    fastify: '@fastify/under-pressure',
  }
  const name = requiredPackages[server]
  if (name === undefined || existsSync(join(folder, 'node_modules', name))) return undefined
  return `${name} could not be installed for Node.js ${process.version}`
}

export async function startTarget(
  options: OverloadArguments,
  folder: string,
  { server, page, route }: { server: Server; page: Page; route: Route },
): Promise<Target> {
  if (page === 'next') buildNext(folder)
  const runFolder = mkdtempSync(join(folder, 'run-'))
  const runningServers: RunningServer[] = []
  const killServers = async () => {
    for (const runningServer of runningServers.splice(0)) await runningServer.kill()
    rmSync(runFolder, { recursive: true, force: true })
  }
  try {
    const address = route === 'nginx-unix' ? join(runFolder, 'app.sock') : await freePort()
    const env = {
      ADDRESS: `${address}`,
      PACKAGES: folder,
      NEXT_APP: page === 'next' ? join(folder, 'next-app') : '',
      NODE_ENV: 'production',
      ...noTelemetry,
      PM2_HOME: runFolder,
      XDG_RUNTIME_DIR: runFolder,
      TMPDIR: runFolder,
    }
    const args = buildCommand(options, server, { folder, runFolder, address })
    const app = await startCommand([process.execPath, ...args], env, async (started) => {
      await started.waitUntilListening(address)
      return typeof address === 'number' ? address : 0
    })
    runningServers.push(app)
    // Bypass nginx, whose keep-alive connections could all end up in one worker.
    await warmUp(address, workerCount, page === 'next' ? 30 : 5)
    const frontServer = route === 'direct' ? app : await startProxy('nginx', [address])
    if (frontServer !== app) runningServers.push(frontServer)
    return { port: frontServer.port, kill: killServers }
  } catch (error) {
    await killServers()
    throw new Error(`${server}: ${(error as Error).message}`)
  }
}

function buildCommand(
  { dist, baseline = dist, flags }: OverloadArguments,
  server: Server,
  { folder, runFolder, address }: { folder: string; runFolder: string; address: Address },
): string[] {
  const program = siblingPath('./overload/served/listens.mjs')
  const buildPreforkdArgs = (built: string) => [
    join(built, 'cli/main.js'),
    '--no-config',
    '--kids',
    `${workerCount}`,
  ]
  const buildClusterArgs = (policy: string) => [
    siblingPath('./served/cluster.mjs'),
    policy,
    `${workerCount}`,
  ]
  switch (server) {
    case 'preforkd':
      return [...buildPreforkdArgs(dist), ...flags, program]
    case 'baseline':
      return [...buildPreforkdArgs(baseline), program]
    case 'cluster-rr':
      return [...buildClusterArgs('rr'), program]
    case 'cluster-none':
      return [...buildClusterArgs('none'), program]
    case 'fastify':
      return [...buildClusterArgs('rr'), siblingPath('./overload/served/fastify.mjs')]
    case 'pm2':
      return [
        join(folder, 'node_modules/pm2/bin/pm2-runtime'),
        'start',
        program,
        '-i',
        `${workerCount}`,
      ]
    case 'watt':
      writeWattProject(runFolder, program, Number(address), workerCount)
      return [join(folder, 'node_modules/wattpm/bin/cli.js'), 'start', runFolder]
  }
}
