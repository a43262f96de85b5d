/** The working directory, by the name that the user gave it: a symlink to a release points to the next one after a deploy. */

import { existsSync, realpathSync, type Stats, statSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'

/** Where this process was started, with symlinks resolved. */
const started = currentDirectory()
/** The same directory as the user calls it. */
const named = started === undefined ? undefined : nameOf(started)
/** Where the name pointed when this process last entered it. */
let entered = started

/** Node.js caches it. Undefined if the directory was removed before the first call. */
function currentDirectory(): string | undefined {
  try {
    return process.cwd()
  } catch {
    return undefined
  }
}

/**
 * A shell keeps the name in PWD. A service manager does not, but then the command line often has
 * it: `/srv/current/server.js`.
 */
function nameOf(directory: string): string {
  const given = process.argv.slice(1).map((word) => word.replace(/^--[\w-]+=/, ''))
  const names = [process.env.PWD ?? '', ...given.flatMap(withAncestors)]
  const own = statIfAny(directory)
  const isAlias = (name: string) => {
    const other = name.startsWith('/') && name !== directory ? statIfAny(name) : undefined
    return other !== undefined && other.ino === own?.ino && other.dev === own.dev
  }
  return names.find(isAlias) ?? directory
}

function withAncestors(path: string): string[] {
  return path.startsWith('/') && dirname(path) !== path
    ? [resolve(path), ...withAncestors(dirname(path))]
    : []
}

/** Undefined if there is no such file, or if it cannot be reached. */
export function statIfAny(path: string): Stats | undefined {
  try {
    return statSync(path)
  } catch {
    return undefined
  }
}

/** An absolute path. Undefined if the directory was removed before this process could ask. */
export function workingDirectory(): string | undefined {
  const now = currentDirectory()
  return now === entered ? named : now
}

/** The name of the working directory if it goes through a symlink, so that a deploy may move it. */
export function linkedDirectory(): string | undefined {
  const isLinked = currentDirectory() === entered && named !== started
  return isLinked && named !== undefined && existsSync(named) ? named : undefined
}

/** Enters the release that the name of the working directory points to now. */
export function followLinkedDirectory(): void {
  const link = linkedDirectory()
  if (link === undefined) return
  try {
    process.chdir(link)
    entered = currentDirectory()
  } catch {
    // The release is closed to this user, or has just been deleted. Reading its files will say so.
  }
}

/** Makes a path absolute, as seen from the working directory. */
export function absolutePath(path: string): string {
  return resolve(workingDirectory() ?? '/', path)
}

/** A path by the name of the working directory. Node.js makes that of the program absolute by the system's name. */
export function asNamed(path: string): string {
  return started !== undefined && named !== undefined && path.startsWith(`${started}/`)
    ? named + path.slice(started.length)
    : path
}

/**
 * Resolves the directory symlinks in an absolute path. A symlink to a file keeps its name, as in
 * `process.argv[1]`. If the directory cannot be reached, the path stays as it is.
 *
 * This calls realpath(3). The module loader of Node.js caches where a symlink pointed for ever, so
 * the parent must never give it a path through a symlink that a deploy switches.
 */
export function resolveDirectories(path: string): string {
  try {
    if (statIfAny(path)?.isDirectory()) return realpathSync.native(path)
    return join(realpathSync.native(dirname(path)), basename(path))
  } catch {
    return path
  }
}
