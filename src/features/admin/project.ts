/**
 * Determines which project a server or a command belongs to. cli/project-match.ts compares them.
 */

import { existsSync, realpathSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { resolveDirectorySymlinks, workingDirectory } from '../../common/directory.js'
import type { Options } from '../../options/registry.js'
import { readPackageJson } from '../../system/processes/resolve-app.js'

/**
 * A project's root directory. Servers report these fields to ctl, so they must stay compatible
 * between releases.
 */
export interface Project {
  /** The path as the user typed it, possibly through a symlink to a release. */
  readonly path: string
  /** The path with symlinks resolved. */
  readonly realPath: string
  /** The `name` in its package.json; empty if there is none. */
  readonly packageName: string
  readonly hasConfiguration: boolean
}

const configurationFiles = ['mjs', 'js', 'json', 'cjs', 'mts', 'ts'].map(
  (extension) => `preforkd.config.${extension}`,
)

/**
 * Finds the nearest directory at or above `directory` that has a configuration file or a
 * package.json.
 */
export function findProject(directory: string): Project | undefined {
  for (let path = directory; ; path = dirname(path)) {
    const hasPackage = !isSharedDirectory(path) && existsSync(join(path, 'package.json'))
    if (hasPackage || hasConfiguration(path)) return readProject(path)
    if (path === dirname(path)) return undefined
  }
}

/** For an app without a package.json or a configuration file, its directory is the project. */
export function findProjectOrDirectory(path: string): Project {
  const realPath = resolveDirectorySymlinks(path)
  return findProject(path) ?? { path, realPath, packageName: '', hasConfiguration: false }
}

/** The projects of a server's working directory, configuration and code. Empty if unknown. */
export function findServerProjects(
  options: Options,
  configurationFiles: readonly string[] = [],
): Project[] {
  const files = [...configurationFiles, ...('path' in options.serves ? [options.serves.path] : [])]
  const projects = [workingDirectory(), options.chdir, ...files].flatMap((path) => {
    if (path === undefined) return []
    const directory = files.includes(path) ? dirname(path) : path
    // The app's path may be a directory, so the search starts at the path itself.
    return findProject(path) ?? (isSharedDirectory(directory) ? [] : readProject(directory))
  })
  return [...new Map(projects.map((project) => [project.path, project])).values()]
}

function readProject(path: string): Project {
  const { name } = readPackageJson(path)
  return {
    path,
    realPath: realPathOrSelf(path),
    packageName: typeof name === 'string' ? name : '',
    hasConfiguration: hasConfiguration(path),
  }
}

function hasConfiguration(directory: string): boolean {
  return configurationFiles.some((name) => existsSync(join(directory, name)))
}

/** Services and cron jobs of any project run in / or in the home directory. */
function isSharedDirectory(directory: string): boolean {
  try {
    return directory === '/' || directory === homedir()
  } catch {
    // homedir() throws for a user without HOME and without an entry in /etc/passwd.
    return false
  }
}

function realPathOrSelf(path: string): string {
  try {
    return realpathSync.native(path)
  } catch {
    return path
  }
}
