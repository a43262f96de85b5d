/**
 * Runs a suite's program with a timeout, in its own process group, which is killed when it exits.
 */

import { spawn } from 'node:child_process'

export interface RunOptions {
  readonly cwd: string
  readonly env: Readonly<Record<string, string>>
  /** In milliseconds. The program is then killed and counts as failed. */
  readonly timeout: number
}

/**
 * Runs `node` with these arguments. Resolves to its exit code, or undefined if a signal ended it.
 */
export function runNode(
  args: readonly string[],
  { cwd, env, timeout }: RunOptions,
): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const program = spawn(process.execPath, args, {
      cwd,
      env: { PATH: process.env.PATH, HOME: process.env.HOME, ...env },
      stdio: 'ignore',
      // Suites spawn processes and leak them on failure, so use a process group.
      detached: true,
    })
    const killGroup = () => {
      try {
        if (program.pid !== undefined) process.kill(-program.pid, 'SIGKILL')
      } catch {
        // ESRCH: the group is already empty.
      }
    }
    const timer = setTimeout(killGroup, timeout)
    process.once('exit', killGroup)
    program.once('error', reject)
    program.once('exit', (code) => {
      clearTimeout(timer)
      process.off('exit', killGroup)
      killGroup()
      resolve(code ?? undefined)
    })
  })
}
