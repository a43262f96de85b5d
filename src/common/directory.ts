/**
 * Tracks the working directory under the path that the user typed, because a deploy repoints a
 * symlink such as `current` to the next release, or moves another directory to that path.
 */

import { existsSync, lstatSync, realpathSync, type Stats, statSync } from 'node:fs'
import { basename, delimiter, dirname, join, resolve } from 'node:path'

/**
 * A supervisor, an old parent or `--daemon` passes its own logical path in this variable. A server
 * might not find that path if a deploy repoints it during the start.
 */
export const logicalCwdVariable = 'PREFORKD_LOGICAL_CWD'

/** The working directory as the shell knew it, which a deploy may have made stale. */
const initialPwd = process.env.PWD ?? ''
/** The working directory at startup, with symlinks resolved. */
const initialRealCwd = currentDirectory()
/** The same directory under the user's path, which may contain symlinks. */
const logicalCwd =
  initialRealCwd && (process.env[logicalCwdVariable] ?? findLogicalPath(initialRealCwd))
/** The real directory that `logicalCwd` pointed to when this process last entered it. */
let currentRealCwd = initialRealCwd

/**
 * Returns undefined if the directory was removed before the first call. After that, Node.js caches
 * the result.
 */
function currentDirectory(): string | undefined {
  try {
    return process.cwd()
  } catch {
    return undefined
  }
}

/**
 * Finds the user's path for `directory`. A shell keeps it in PWD. A service manager does not, but
 * then the command line often contains it: `/srv/current/server.js`.
 */
function findLogicalPath(directory: string): string {
  const args = process.argv.slice(1).map((arg) => arg.replace(/^--[\w-]+=/, ''))
  const names = [initialPwd, ...args.flatMap(listPathAndAncestors)]
  const isAlias = (name: string) =>
    name.startsWith('/') && name !== directory && isSameFile(name, directory)
  const alias = names.find(isAlias)
  if (alias !== undefined) return alias
  const wasJustSwitched = leadsToOtherRelease(initialPwd, directory) && hasNewSymlink(initialPwd)
  return wasJustSwitched ? initialPwd : directory
}

/**
 * Whether `path` goes through a symlink to a directory whose real path differs from `directory` in
 * one name, as `releases/2/web` does from `releases/1/web`.
 */
function leadsToOtherRelease(path: string, directory: string): boolean {
  const target = path.startsWith('/') ? resolveDirectorySymlinks(path) : path
  if (target === path || target === resolve(path)) return false
  const [names, otherNames] = [target.split('/'), directory.split('/')]
  const differences = names.filter((name, at) => name !== otherNames[at])
  return names.length === otherNames.length && differences.length === 1
}

/** Whether a symlink in `path` was created or moved there after this process had started. */
function hasNewSymlink(path: string): boolean {
  return listPathAndAncestors(path).some((each) => {
    try {
      const stats = lstatSync(each)
      return stats.isSymbolicLink() && stats.ctimeMs >= performance.timeOrigin
    } catch {
      return false
    }
  })
}

/**
 * A warning if the shell had entered a symlink that was switched before this process started. That
 * symlink is not followed, because PWD is also stale if a program has spawned this one elsewhere.
 */
export function describeUnfollowedSymlink(): string[] {
  const directory = workingDirectory()
  const isFixed = directory !== undefined && directory === initialRealCwd
  if (!isFixed || !leadsToOtherRelease(initialPwd, directory)) return []
  return [
    `the server's working directory stays ${directory}, although its PWD ${initialPwd} leads to ${resolveDirectorySymlinks(initialPwd)}; if a deploy switched that symlink before the start, stop the server, type cd ${initialPwd}, and start it again`,
  ]
}

function listPathAndAncestors(path: string): string[] {
  return path.startsWith('/') && dirname(path) !== path
    ? [resolve(path), ...listPathAndAncestors(dirname(path))]
    : []
}

/** Returns undefined if the file is missing or inaccessible. */
export function tryStat(path: string): Stats | undefined {
  try {
    return statSync(path)
  } catch {
    return undefined
  }
}

/** Whether the path leads to a regular file. */
export function isFile(path: string): boolean {
  return tryStat(path)?.isFile() === true
}

/** The real path of the file that a shell would find for this command. */
export function findInPath(name: string): string | undefined {
  const directories = (process.env.PATH ?? '').split(delimiter)
  const link = directories.map((directory) => resolve(directory, name)).find(isFile)
  return link && realpathSync(link)
}

/** Whether both paths exist and lead to the same file or directory. */
export function isSameFile(path: string, otherPath: string): boolean {
  const [stats, otherStats] = [tryStat(path), tryStat(otherPath)]
  return stats !== undefined && stats.ino === otherStats?.ino && stats.dev === otherStats.dev
}

/**
 * The absolute working directory, symlinks included. Undefined if it was removed before this
 * process could read it.
 */
export function workingDirectory(): string | undefined {
  const currentPath = currentDirectory()
  return currentPath === currentRealCwd ? logicalCwd : currentPath
}

/**
 * The working directory if its path goes through a symlink that a deploy may repoint, or else
 * undefined.
 */
export function symlinkedWorkingDirectory(): string | undefined {
  const isLinked = currentDirectory() === currentRealCwd && logicalCwd !== currentRealCwd
  return isLinked && logicalCwd !== undefined && existsSync(logicalCwd) ? logicalCwd : undefined
}

/** Calls chdir to enter the release that the working directory's symlink points to now. */
export function followWorkingDirectorySymlink(): void {
  const link = symlinkedWorkingDirectory()
  if (link === undefined) return
  try {
    process.chdir(link)
    currentRealCwd = currentDirectory()
  } catch {
    // The release is not accessible to this user, or was just deleted. Reading its files will
    // report that.
  }
}

/**
 * The path of the working directory if another directory is there now, as after `mv shop old; mv
 * new shop`, or else undefined. A process stays in a renamed directory, and its children inherit it.
 */
export function replacedWorkingDirectory(): string | undefined {
  const path = currentDirectory()
  if (path === undefined || !tryStat(path)?.isDirectory() || isSameFile(path, '.')) return undefined
  // After `sudo -u`, stat fails with EACCES inside a directory that has not changed.
  return (tryStat('.') ?? tryStat(`${path}/.`)) ? path : undefined
}

/** The `cwd` for a new parent process. Undefined if it should inherit that of this process. */
export function deployedWorkingDirectory(): string | undefined {
  return symlinkedWorkingDirectory() ?? replacedWorkingDirectory()
}

/** Calls chdir if the working directory has been replaced, and then returns a warning. */
export function enterReplacedDirectory(): string[] {
  const path = replacedWorkingDirectory()
  // The symlink may have moved on to another release.
  if (path === undefined || !isSameFile(path, symlinkedWorkingDirectory() ?? path)) return []
  const prefix = `the directory ${path} was replaced`
  try {
    process.chdir(path)
  } catch (error) {
    return [`${prefix}: cannot enter the new one (${(error as NodeJS.ErrnoException).code})`]
  }
  // Node.js caches the path again, before a deploy can rename this directory too.
  const enteredPath = currentDirectory()
  if (path === currentRealCwd) currentRealCwd = enteredPath
  return [`${prefix}: the new one is used, and files left in the old one are no longer seen`]
}

/** Resolves a path against the working directory. */
export function absolutePath(path: string): string {
  return resolve(workingDirectory() ?? '/', path)
}

/**
 * Rewrites a path to go through the working directory's symlink. Node.js makes `process.argv[1]`
 * absolute with the real path.
 */
export function toLogicalPath(path: string): string {
  return initialRealCwd !== undefined &&
    logicalCwd !== undefined &&
    path.startsWith(`${initialRealCwd}/`)
    ? logicalCwd + path.slice(initialRealCwd.length)
    : path
}

/**
 * Resolves the directory symlinks in an absolute path. A symlink to a file keeps its name, as in
 * `process.argv[1]`. If the directory is inaccessible, the path is returned unchanged.
 *
 * This calls realpath(3). Node's module loader caches symlink targets forever, so the parent must
 * never give it a path through a symlink that a deploy switches.
 */
export function resolveDirectorySymlinks(path: string): string {
  try {
    if (tryStat(path)?.isDirectory()) return realpathSync.native(path)
    return join(realpathSync.native(dirname(path)), basename(path))
  } catch {
    return path
  }
}

/** An absolute directory and all those above it, nearest first. */
export function listDirectoriesUpFrom(directory: string): string[] {
  const parent = dirname(directory)
  return parent === directory ? [directory] : [directory, ...listDirectoriesUpFrom(parent)]
}
