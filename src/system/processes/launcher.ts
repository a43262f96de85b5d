/** Finds the launcher, which turns into the kid, and makes its arguments. Used by the parent for every spawn. */

import { accessSync, constants, statSync } from 'node:fs'
import { SystemError } from '../../errors.js'
import { nativeFile } from '../native-files.js'
import type { Identity } from './identity.js'

/** How a program starts, apart from its environment. */
export interface Launch {
  /** How many descriptors the program keeps, from 0 on. All others are closed. */
  readonly descriptors: number
  /** Whether the next descriptor is the program itself. */
  readonly isOpen?: boolean
  /** undefined: the parent's. */
  readonly umask: number | undefined
  readonly chdir: string | undefined
  /** Files that the program will read. If its user may not read one, the launcher says so before the program starts. */
  readonly reads: readonly string[]
  /** undefined: the parent's user. */
  readonly identity: Identity | undefined
  /** Refuse system calls that no kid needs, where the system can. Only with an identity. */
  readonly seccomp?: boolean
}

let found: string | undefined

/**
 * The path of the launcher. Call this before anything is opened: if it throws, no kid is at fault.
 * @throws SystemError, UsageError: one sentence that says what to do
 */
export function findLauncher(): string {
  found ??= executable(nativeFile('launch'))
  return found
}

/** Archives and build artifacts often lose the modes of files. */
function executable(path: string): string {
  try {
    accessSync(path, constants.X_OK)
    return path
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException
    const isAllowed = (statSync(path).mode & 0o111) !== 0
    const remedy = isAllowed
      ? 'its file system is mounted with noexec, or you cannot access one of its parent directories'
      : `it is not executable: chmod +x ${path}`
    throw new SystemError('starting the kid launcher', code, `${path}: ${remedy}`)
  }
}

/** What a shell takes as it is. */
const quoted = /'[^']*'|"(?:\\.|[^"\\])*"|\\./gs
/** What stands between several commands. */
const between = /[;|\n]|(?<![<>])&/

/**
 * Splits a command into program and arguments. A string is a line for the shell, which then turns into the program. If there
 * are several, it stays: `exec` would run only the first.
 */
export function wordsOf(command: string | readonly string[]): [string, readonly string[]] {
  if (typeof command === 'string') return ['/bin/sh', ['-c', inPlaceOfShell(command)]]
  const [program = '', ...args] = command
  return [program, args]
}

/** `exec` takes no variables before the program, but `env` does. Many write the `exec` themselves. */
function inPlaceOfShell(line: string): string {
  if (between.test(line.replace(quoted, 'x'))) return line
  const own = line.replace(/^\s*exec\s+/, '')
  return /^\s*[A-Za-z_]\w*=/.test(own) ? `exec env ${own}` : `exec ${own}`
}

/**
 * The launcher's environment if the program is to have `env`. The launcher starts with the rights of the parent. With a colon
 * before its name, no variable has an effect on it, as LD_PRELOAD would. It removes the colons when it has no such rights
 * any more.
 */
export function launchEnvironment(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(env).map(([name, value]) => [`:${name}`, value]))
}

/** The launcher's arguments for a program, in the form that src/native/launch.c reads. */
export function launchArguments(
  { descriptors, isOpen, umask, chdir, reads, identity, seccomp }: Launch,
  program: string,
  args: readonly string[],
): string[] {
  const words = ['-p', String(process.pid), '-k', String(descriptors)]
  if (isOpen) words.push('-x')
  if (umask !== undefined) words.push('-m', umask.toString(8))
  if (chdir !== undefined) words.push('-d', chdir)
  if (identity !== undefined) words.push('-n')
  if (identity !== undefined && seccomp) words.push('-s')
  if (identity?.changes) {
    words.push('-u', String(identity.uid), '-g', String(identity.gid))
    words.push('-G', identity.groups.join(','))
    // Another user may not be allowed into every directory that root can enter. So the launcher checks the files.
    for (const file of reads) words.push('-r', file)
  }
  return [...words, '--', program, ...args]
}
