/**
 * Describes the environment of a run (machine, kernel, Node.js, preforkd commit), and detects which
 * strategies it does not support.
 */

import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { availableParallelism, cpus, release, totalmem, type } from 'node:os'
import { join } from 'node:path'
import { SystemError } from '../../common/errors.js'
import { packageFolder, packageVersion } from '../../common/package.js'
import { close } from '../../system/descriptors.js'
import { checkEpollExclusive } from './lab/syscalls.js'
import { formatVersion, type RunLine } from './results.js'
import type { StrategyName } from './strategies.js'
import { listenOnLoopback, reservePort } from './system/loopback.js'

/** Builds the first record of a run. */
export function describeRun(options: RunLine['options']): RunLine {
  return {
    type: 'run',
    format: formatVersion,
    version: packageVersion(),
    startedAt: new Date().toISOString(),
    machine: {
      cpu: cpus()[0]?.model.trim() ?? 'unknown',
      cores: availableParallelism(),
      memoryBytes: totalmem(),
    },
    kernel: `${type()} ${release()}`,
    node: process.version,
    commit: currentCommit(),
    options,
  }
}

function currentCommit(): string | null {
  // An installed package has no .git, and an enclosing repository would be another project's.
  const root = packageFolder()
  if (!existsSync(join(root, '.git'))) return null
  const runGit = (...args: string[]) =>
    execFileSync('git', args, { cwd: root, encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] })
  try {
    const isDirty = runGit('status', '--porcelain', '--untracked-files=no') !== ''
    return runGit('rev-parse', '--short', 'HEAD').trim() + (isDirty ? '+' : '')
  } catch {
    return null
  }
}

/** Returns why a strategy cannot run on this system, or undefined if it can. */
export function explainUnavailableStrategy(strategy: StrategyName): string | undefined {
  switch (strategy) {
    case 'epollexclusive':
      return explainMissingEpollExclusive()
    case 'reuseport':
      return explainMissingReusePort()
    case 'cluster-reuseport':
      return explainMissingClusterReusePort(process.versions.node) ?? explainMissingReusePort()
    default:
      return undefined
  }
}

function explainMissingEpollExclusive(): string | undefined {
  const { fd } = listenOnLoopback(0, 1, { reusePort: false })
  try {
    return checkEpollExclusive(fd)
  } finally {
    close(fd)
  }
}

function explainMissingReusePort(): string | undefined {
  try {
    close(reservePort().fd)
    return undefined
  } catch (error) {
    if (!(error instanceof SystemError)) throw error
    return `the system does not support SO_REUSEPORT (${error.code})`
  }
}

/** node:net supports reusePort since 22.12 and 23.1. Earlier versions silently ignore it. */
export function explainMissingClusterReusePort(version: string): string | undefined {
  const [major = 0, minor = 0] = version.split('.').map(Number)
  if (major > 23 || (major === 23 && minor >= 1) || (major === 22 && minor >= 12)) return undefined
  return `Node.js ${version} does not support listen({ reusePort }): it requires 22.12 or 23.1`
}
