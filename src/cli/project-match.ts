/**
 * Compares the project of a command with those of a server, so that a command typed in one project
 * never changes another's server. Pure.
 */

import { dirname } from 'node:path'
import type { Project } from '../features/admin/project.js'

/** Whether a server with these projects is known to belong to another project. */
export function isOtherProject(ownProject: Project, serverProjects: readonly Project[]): boolean {
  return (
    serverProjects.length > 0 &&
    !serverProjects.some((project) => isSameProject(ownProject, project))
  )
}

/**
 * The index of the only server of `ownProject`, given the projects of each server, or -1 if there is
 * any doubt. A similar path raises a doubt but selects nothing: /srv/2 may be another customer.
 */
export function findOnlyServerIndex(
  ownProject: Project,
  servers: readonly (readonly Project[])[],
): number {
  const [projects, rival] = servers.filter((each) => !isOtherProject(ownProject, each))
  if (projects === undefined || rival !== undefined) return -1
  const isExact = ({ path, realPath }: Project): boolean =>
    path === ownProject.path || realPath === ownProject.realPath
  // The last project has the server's code. The first may only be where the user started it.
  const hasOwnCode = !isOtherProject(ownProject, projects.slice(-1))
  return hasOwnCode && projects.some(isExact) ? servers.indexOf(projects) : -1
}

function isSameProject(ownProject: Project, otherProject: Project): boolean {
  const anyPathPairMatches = (test: (own: string, other: string) => boolean): boolean =>
    [ownProject.path, ownProject.realPath].some(
      (path) => test(path, otherProject.path) || test(path, otherProject.realPath),
    )
  if (anyPathPairMatches((one, two) => one === two)) return true
  // The same name alone proves nothing: many packages are called "backend" or "app".
  const areNamed = ownProject.packageName !== '' && otherProject.packageName !== ''
  const hasSameName = areNamed && ownProject.packageName === otherProject.packageName
  const hasOtherName = areNamed && !hasSameName
  // A monorepo contains its apps, and an app contains its build output.
  const mayContain = hasSameName || !(ownProject.hasConfiguration && otherProject.hasConfiguration)
  if (mayContain && anyPathPairMatches((outer, inner) => inner.startsWith(`${outer}/`))) return true
  const pattern = hasSameName ? sameNameReleaseRegExp : releaseRegExp
  const areReleases = anyPathPairMatches((one, two) => {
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
    (isSiblingOfSymlinkTarget(ownProject, otherProject) ||
      isSiblingOfSymlinkTarget(otherProject, ownProject))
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
function isSiblingOfSymlinkTarget({ realPath }: Project, linkedProject: Project): boolean {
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
