/**
 * Locates the launcher (src/native/launch.c) and builds its arguments and environment for each
 * spawn.
 */

import { accessSync, constants, statSync } from 'node:fs'
import { SystemError } from '../../common/errors.js'
import { nativeFilePath } from '../native-files.js'
import type { UserIdentity } from './identity.js'

/** How to start a program, apart from its environment. */
export interface LaunchSpec {
  /** How many descriptors the program keeps, counted from 0. All others are closed. */
  readonly keptDescriptorCount: number
  /** Whether the next descriptor is the executable. */
  readonly isExecutableOpen?: boolean
  /** Undefined keeps the parent's. */
  readonly umask?: number | undefined
  readonly chdir?: string | undefined
  /**
   * Files that the program will read. The launcher fails with a clear error if its user cannot read
   * one.
   */
  readonly filesToRead?: readonly string[]
  /** Undefined keeps the parent's user. */
  readonly identity?: UserIdentity | undefined
  /** Install the seccomp filter, where supported. Needs an identity. */
  readonly seccomp?: boolean
}

let launcherPath: string | undefined

/**
 * The path of the launcher. Call it before opening anything, so that a failure is not blamed on a
 * kid.
 * @throws SystemError, UsageError with a remedy
 */
export function findLauncher(): string {
  launcherPath ??= requireExecutable(nativeFilePath('launch'))
  return launcherPath
}

/** Archives and build artifacts often lose file modes. */
function requireExecutable(path: string): string {
  try {
    accessSync(path, constants.X_OK)
    return path
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException
    const hasExecuteBit = (statSync(path).mode & 0o111) !== 0
    const remedy = hasExecuteBit
      ? 'its file system is mounted with noexec, or you cannot access one of its parent directories'
      : `it is not executable: chmod +x ${path}`
    throw new SystemError('starting the kid launcher', code, `${path}: ${remedy}`)
  }
}

/** Matches quoted and escaped parts of a shell command. */
const quotedPattern = /'[^']*'|"(?:\\.|[^"\\])*"|\\./gs
/** Matches the separators between shell commands, and a subshell. */
const separatorPattern = /[;|\n]|(?<![<>])&|^\s*\(/
/** Matches the variable assignments before a command. */
const assignmentsPattern = /^\s*(?:[A-Za-z_]\w*=\S*\s+)*/
/** Matches the start of a substitution, which may hold spaces and quotes of its own. */
const substitutionPattern = /`|\$\(|\$\{[^}]*\s/

/**
 * Splits a command into program and arguments. A string is run by the shell with `exec`, unless it
 * holds several commands, of which `exec` would run only the first.
 */
export function splitCommand(command: string | readonly string[]): [string, readonly string[]] {
  if (typeof command === 'string') return ['/bin/sh', ['-c', prefixWithExec(command)]]
  const [program = '', ...args] = command
  return [program, args]
}

/** Puts `exec` before the command, and so after any variable assignments. */
function prefixWithExec(line: string): string {
  const command = line.replace(/^\s*exec\s+/, '')
  const masked = command.replace(quotedPattern, (quoted) => 'x'.repeat(quoted.length))
  if (separatorPattern.test(masked)) return line
  const assignments = command.slice(0, assignmentsPattern.exec(masked)?.[0].length)
  // It takes a shell's parser to find the end of such an assignment.
  if (substitutionPattern.test(assignments)) return `exec env ${command}`
  const rest = command.slice(assignments.length).replace(/^exec\s+/, '')
  return `${assignments}exec ${rest}`
}

/**
 * Prefixes each variable with a colon, so that none, such as LD_PRELOAD, affects the launcher while
 * it has the parent's privileges. The launcher strips the colons after dropping them.
 */
export function launchEnvironment(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(env).map(([name, value]) => [`:${name}`, value]))
}

/** The launcher's arguments for a program, as src/native/launch.c parses them. */
export function launchArguments(
  {
    keptDescriptorCount,
    isExecutableOpen,
    umask,
    chdir,
    filesToRead = [],
    identity,
    seccomp,
  }: LaunchSpec,
  program: string,
  args: readonly string[],
): string[] {
  const flags = ['-p', String(process.pid), '-k', String(keptDescriptorCount)]
  if (isExecutableOpen) flags.push('-x')
  if (umask !== undefined) flags.push('-m', umask.toString(8))
  if (chdir !== undefined) flags.push('-d', chdir)
  if (identity !== undefined) flags.push('-n')
  if (identity !== undefined && seccomp) flags.push('-s')
  if (identity?.differsFromParent) {
    flags.push('-u', String(identity.uid), '-g', String(identity.gid))
    flags.push('-G', identity.groups.join(','))
    // Another user may not be able to enter every directory that root can, so the launcher checks
    // the files.
    for (const file of filesToRead) flags.push('-r', file)
  }
  return [...flags, '--', program, ...args]
}
