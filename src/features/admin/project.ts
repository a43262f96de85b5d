/**
 * Determines which project a server or a command belongs to, so that a command typed in one project
 * never changes another's server.
 */

import { existsSync, readFileSync, realpathSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { resolveDirectories, tryStat, workingDirectory } from '../../common/directory.js'
import type { Options } from '../../options/registry.js'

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
  const realPath = resolveDirectories(path)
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
    // The program's path may be a directory, so the search starts at the path itself.
    return findProject(path) ?? (isSharedDirectory(directory) ? [] : readProject(directory))
  })
  return [...new Map(projects.map((project) => [project.path, project])).values()]
}

/**
 * Whether a server with these projects is known to belong to a different project than `own`. Pure.
 */
export function isOtherProject(ownProject: Project, serverProjects: readonly Project[]): boolean {
  return (
    serverProjects.length > 0 &&
    !serverProjects.some((project) => isSameProject(ownProject, project))
  )
}

function isSameProject(ownProject: Project, otherProject: Project): boolean {
  const somePaths = (test: (own: string, other: string) => boolean): boolean =>
    [ownProject.path, ownProject.realPath].some(
      (path) => test(path, otherProject.path) || test(path, otherProject.realPath),
    )
  if (somePaths((one, two) => one === two)) return true
  // The same name alone proves nothing: many packages are called "backend" or "app".
  const areNamed = ownProject.packageName !== '' && otherProject.packageName !== ''
  const hasSameName = areNamed && ownProject.packageName === otherProject.packageName
  const hasOtherName = areNamed && !hasSameName
  // A monorepo contains its apps, and an app contains its build output.
  const mayContain = hasSameName || !(ownProject.hasConfiguration && otherProject.hasConfiguration)
  if (mayContain && somePaths((outer, inner) => inner.startsWith(`${outer}/`))) return true
  const pattern = hasSameName ? sameNameReleaseRegExp : releaseRegExp
  const areReleases = somePaths((one, two) => {
    const [ownPath, otherPath] = [one.replace(pattern, '/*'), two.replace(pattern, '/*')]
    if (ownPath === otherPath || (mayContain && otherPath.startsWith(`${ownPath}/`))) return true
    // The command may be run in the build output, which has a copy of package.json.
    return hasSameName && ownPath.startsWith(`${otherPath}/`)
  })
  // Under releases/, a new release may rename its package. Elsewhere, different names mean
  // different apps.
  if (areReleases && (!hasOtherName || ownProject.realPath.includes('/releases/'))) return true
  return (
    !hasOtherName &&
    (isSiblingOfLinkTarget(ownProject, otherProject) ||
      isSiblingOfLinkTarget(otherProject, ownProject))
  )
}

/** Patterns for the part of a path that changes from one release to the next. */
const releasePatterns = [
  // Capistrano's layout: /srv/shop/releases/NAME, with the symlink /srv/shop/current.
  '/releases/[^/]+|/current',
  // /srv/shop/v2, /srv/shop/20240131, or a commit hash.
  String.raw`/(v|r|rel|release)?[-_]?\d[\d._T-]*|/[\da-f]{7,40}`,
  // /srv/shop-1.2.3, /srv/shop-20240131
  String.raw`[-_](v\d+|v?\d+\.[\d.]+|\d{6}[\d_T-]*)`,
]

/**
 * These patterns may also distinguish different apps, so they apply only if the package names
 * match.
 */
const likelyReleasePatterns = [
  '[-_/](blue|green)',
  String.raw`[-_/](build|deploy|release)[-_]?\d[\d._T-]*`,
  // /srv/shop-9fceb02, /srv/shop/20240131-9fceb02
  String.raw`([-_/]v?\d[\d._T-]*)?[-_][\da-f]{7,40}`,
]

const releaseRegExp = matchAtSegmentEnd(releasePatterns)
const sameNameReleaseRegExp = matchAtSegmentEnd([...releasePatterns, ...likelyReleasePatterns])

function matchAtSegmentEnd(patterns: readonly string[]): RegExp {
  return new RegExp(`(?:${patterns.join('|')})(?=/|$)`, 'g')
}

/**
 * If /srv/shop/live links to /srv/shop/blue, then /srv/shop/green is another release of the same
 * project.
 */
function isSiblingOfLinkTarget({ realPath }: Project, linkedProject: Project): boolean {
  const releasesDirectory = dirname(linkedProject.realPath)
  const isLink = linkedProject.path !== linkedProject.realPath
  const isNearby = [releasesDirectory, dirname(releasesDirectory)].includes(
    dirname(linkedProject.path),
  )
  return (
    isLink &&
    isNearby &&
    dirname(linkedProject.path) !== '/' &&
    dirname(realPath) === releasesDirectory
  )
}

function readProject(path: string): Project {
  return {
    path,
    realPath: realPathOrSelf(path),
    packageName: readPackageName(path),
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

function readPackageName(directory: string): string {
  try {
    const path = join(directory, 'package.json')
    // Another user's answer may name the directory, and a FIFO would block.
    const text = tryStat(path)?.isFile() ? readFileSync(path, 'utf8') : '{}'
    const { name } = JSON.parse(text.replace(/^\ufeff/, ''))
    return typeof name === 'string' ? name : ''
  } catch {
    return ''
  }
}
