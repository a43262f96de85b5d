/** Finds out on which machine, and with which programs, the benchmarks run. */

import { fork, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { availableParallelism, cpus, release } from 'node:os'
import { installedVersion } from '../suites/programs/folder.js'
import { withTimeout } from '../support/harness/processes.js'
import type { Noise } from './noise.js'
import type { Environment } from './results.js'
import { searchPath } from './servers.js'

/** @throws Error if nginx or wrk is missing */
export function inspectEnvironment(packagesFolder: string): Environment {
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
  return {
    startedAt: new Date().toISOString(),
    cpuModel: cpus()[0]?.model.trim() ?? 'unknown',
    cpuCount: availableParallelism(),
    versions,
  }
}

/** Runs noise-probe.ts for as long as `work` takes. */
export async function measureNoiseDuring(work: () => Promise<void>): Promise<Noise> {
  const probe = fork(new URL('noise-probe.ts', import.meta.url))
  const receive = () => withTimeout(once(probe, 'message'), 'the noise probe')
  try {
    await receive()
    await work()
    probe.send('report')
    return (await receive())[0]
  } finally {
    probe.kill()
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
