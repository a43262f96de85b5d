/**
 * Runs a scenario in its own namespaces, so that no process outlives it. Used by
 * `npm run suite -- outside` and its test.
 */

import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { findProgram, skipIfMissing } from '../../support/harness/peers.js'
import type { Observation, Result, Scenario } from './scenario.js'

/**
 * With `--kill-child`, killing `unshare` kills pid 1 of the namespace, and so all its processes.
 */
const unshareFlags = ['--mount', '--net', '--pid', '--fork', '--kill-child', '--mount-proc']

/** Returns why a scenario cannot run on this machine, or false. */
export function scenarioSkipReason({ needs }: Scenario): string | false {
  const skipReason = skipIfMissing('unshare', 'mount', 'ip', ...needs)
  if (skipReason !== false) return skipReason
  const bridgeCommand = ['ip', 'link', 'add', 'switch', 'type', 'bridge']
  const { status, stderr } = spawnSync('unshare', [...unshareFlags, ...bridgeCommand], {
    encoding: 'utf8',
  })
  return status !== 0 && `no network namespaces: ${stderr.trim()}`
}

/** @throws Error if the scenario aborts */
export async function runScenario({ name }: Scenario, rate: number): Promise<Result | Observation> {
  const program = ['--import=tsx', 'test/suites/outside/inside.ts', name, `${rate}`]
  const namespaceProcess = spawn(
    findProgram('unshare') as string,
    [...unshareFlags, process.execPath, ...program],
    {
      cwd: fileURLToPath(new URL('../../..', import.meta.url)),
      // stdin stays open for as long as this process lives.
      stdio: ['pipe', 'pipe', 'inherit'],
    },
  )
  const [output, [code]] = await Promise.all([
    text(namespaceProcess.stdout),
    once(namespaceProcess, 'exit'),
  ])
  if (code !== 0) throw new Error(`${name} broke off`)
  return JSON.parse(output)
}
