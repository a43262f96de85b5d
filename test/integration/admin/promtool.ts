/** Validates a metrics page with Prometheus's promtool. */

import { spawnSync } from 'node:child_process'

/** Whether promtool is installed. */
export const hasPromtool = spawnSync('promtool', ['--version']).error === undefined

/** Returns promtool's complaints; empty if there are none. */
export function promtoolProblems(page: string): string {
  const { stdout, stderr } = spawnSync('promtool', ['check', 'metrics'], {
    input: page,
    encoding: 'utf8',
    timeout: 20_000,
  })
  return stdout + stderr
}
