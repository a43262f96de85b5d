/**
 * Runs an unmodified app in four processes: under preforkd, node:cluster, pm2 and Watt, and
 * standalone with one port per process.
 */

import { execFile } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePort } from '../harness/addresses.js'
import { buildNext, installManifest } from '../programs/folder.js'
import type { BenchOptions } from './arguments.js'
import {
  type RunningServer,
  siblingPath,
  startCluster,
  startPreforkd,
  startProgram,
} from './servers.js'

const processCount = 4

/** Watt needs Node.js 22. */
export const packages = {
  pm2: '7.0.4',
  wattpm: '3.65.0',
  '@platformatic/node': '3.65.0',
  next: '16.5.2',
  react: '19.3.1',
  'react-dom': '19.3.1',
}

/** Otherwise pm2 reports its version to its makers, at its first start and then daily. */
export const noTelemetry = {
  NEXT_TELEMETRY_DISABLED: '1',
  PM2_DISCRETE_MODE: 'true',
  PM2_DISABLE_VERSION_CHECK: 'true',
}

/** A running app. */
export interface RunningApp {
  readonly ports: readonly number[]
  /** Replaces all its processes. Absent if reloads are not benchmarked for it. */
  reload?(): unknown
  /** Sends SIGTERM to its oldest process. */
  terminateOne?(): unknown
  stop(): Promise<void>
}

/**
 * Installs the packages, and returns a start function for each candidate. pm2 and Watt are included
 * only if they could be installed.
 */
export function processManagers(
  options: BenchOptions,
): Readonly<Record<string, () => Promise<RunningApp>>> {
  const manifest = { private: true, optionalDependencies: packages }
  const folder = installManifest('preforkd-compare', JSON.stringify(manifest))
  const program = options.app === 'next' ? buildNext(folder) : siblingPath('./served/express.mjs')
  const resolveBin = (path: string) => join(folder, 'node_modules', path)
  const node = process.execPath
  const NODE_ENV = 'production'
  const HOSTNAME = '127.0.0.1'
  const toRunningApp = (server: RunningServer): RunningApp => ({
    ports: [server.port],
    reload: () => process.kill(server.pid, 'SIGHUP'),
    terminateOne: () => process.kill(Math.min(...server.kids()), 'SIGTERM'),
    stop: server.stop,
  })
  const clusterStarter = (policy: string) => async () =>
    toRunningApp(await startCluster(policy, processCount, program, { NODE_ENV, HOSTNAME }))
  /** Runs `start` with a temporary folder from which the installed packages resolve. */
  const inFolder = async (start: (runFolder: string) => Promise<RunningApp>) => {
    const runFolder = mkdtempSync(join(folder, 'one-'))
    const removeRunFolder = () => rmSync(runFolder, { recursive: true, force: true })
    try {
      const runningApp = await start(runFolder)
      return { ...runningApp, stop: () => runningApp.stop().finally(removeRunFolder) }
    } catch (error) {
      removeRunFolder()
      throw error
    }
  }
  const startPm2 = () =>
    inFolder(async (PM2_HOME) => {
      const argv = [
        node,
        resolveBin('pm2/bin/pm2-runtime'),
        'start',
        program,
        '-i',
        `${processCount}`,
      ]
      const server = await startProgram(() => argv, {
        ...noTelemetry,
        NODE_ENV,
        HOSTNAME,
        PM2_HOME,
      })
      const env = { ...process.env, PM2_HOME }
      const reload = () =>
        promisify(execFile)(node, [resolveBin('pm2/bin/pm2'), 'reload', 'all'], { env })
      return { ...toRunningApp(server), reload }
    })
  const startWatt = () =>
    inFolder(async (runFolder) => {
      const server = await startProgram((port) => {
        writeWattProject(runFolder, program, port, processCount)
        return [node, resolveBin('wattpm/bin/cli.js'), 'start', runFolder]
      })
      return { ports: [server.port], stop: server.stop }
    })
  return {
    preforkd: async () => {
      const flags = ['--kids', `${processCount}`, ...options.flags, program]
      const PORT = `${await freePort()}`
      return toRunningApp(await startPreforkd(options.dist, flags, { NODE_ENV, HOSTNAME, PORT }))
    },
    'node:cluster, round-robin': clusterStarter('rr'),
    'node:cluster, SCHED_NONE': clusterStarter('none'),
    ...(existsSync(resolveBin('pm2')) ? { pm2: startPm2 } : {}),
    ...(existsSync(resolveBin('wattpm')) ? { Watt: startWatt } : {}),
    'a port for each process': async () => {
      const start = () => startProgram(() => [node, program], { NODE_ENV, HOSTNAME })
      const instances = await Promise.all(Array.from({ length: processCount }, start))
      const stop = async () => void (await Promise.all(instances.map((one) => one.stop())))
      return { ports: instances.map(({ port }) => port), stop }
    },
  }
}

export function writeWattProject(
  folder: string,
  program: string,
  port: number,
  workers: number,
): void {
  const writeJson = (file: string, content: object) =>
    writeFileSync(join(folder, file), JSON.stringify(content))
  writeJson('package.json', { type: 'module', main: 'main.mjs' })
  writeFileSync(join(folder, 'main.mjs'), `import ${JSON.stringify(program)}\n`)
  const server = { hostname: '127.0.0.1', port }
  writeJson('watt.json', {
    $schema: `https://schemas.platformatic.dev/@platformatic/node/${packages.wattpm}.json`,
    runtime: { server, workers, metrics: false, logger: { level: 'warn' } },
  })
}
