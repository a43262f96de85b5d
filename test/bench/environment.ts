/** Finds out on which machine, and with which programs, the benchmarks run. */

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { availableParallelism, cpus, release } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { readSystemBusySeconds } from '../../src/system/processes/scheduling-counters.js'
import { installedVersion } from '../suites/programs/folder.js'
import type { Environment } from './results.js'
import { searchPath } from './servers.js'

/** How many CPU cores other programs may keep busy. */
const maxOtherLoad = 0.25

/** @throws Error if nginx or wrk is missing */
export async function inspectEnvironment(packagesFolder: string): Promise<Environment> {
  const manifest = readFileSync(new URL('../../package.json', import.meta.url), 'utf8')
  const packageVersion = (name: string) =>
    installedVersion(packagesFolder, name) ?? '(not installed)'
  const versions = {
    Linux: /^\d+\.\d+/.exec(release())?.[0] ?? release(),
    'Node.js': process.versions.node,
    preforkd: JSON.parse(manifest).version,
    pm2: packageVersion('pm2'),
    Watt: packageVersion('wattpm'),
    Express: packageVersion('express'),
    Fastify: packageVersion('fastify'),
    nginx: programVersion('nginx'),
    wrk: programVersion('wrk'),
  }
  const busyBefore = readSystemBusySeconds()
  await sleep(2_000)
  return {
    startedAt: new Date().toISOString(),
    cpuModel: cpus()[0]?.model.trim() ?? 'unknown',
    cpuCount: availableParallelism(),
    isBusy: (readSystemBusySeconds() - busyBefore) / 2 > maxOtherLoad,
    versions,
  }
}

function programVersion(program: string): string {
  const env = { PATH: searchPath }
  const { error, stdout, stderr } = spawnSync(program, ['-v'], { encoding: 'utf8', env })
  if (error !== undefined) throw new Error(`${program} must be installed (${error.message})`)
  return /\d+\.\d+\.\d+/.exec(stdout + stderr)?.[0] ?? '(unknown version)'
}

/** Describes the machine in one line. */
export function describeMachine(): string {
  return `Node ${process.version}, Linux ${release()}, ${cpus().length} x ${cpus()[0]?.model.trim()}, loopback`
}
