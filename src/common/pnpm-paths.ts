/** pnpm installs a package in a directory that has its version in the name, and links to it. */

import { join } from 'node:path'
import { isSameFile, listDirectoriesUpFrom } from './directory.js'

/** Captures the project, and the package with its file. The global store is not in node_modules. */
const pnpmStorePattern = /^(.*?)(?:\/node_modules)?\/\.pnpm\/[^/]+\/node_modules\/(.+)$/s

/**
 * Rewrites `node_modules/.pnpm/next@15.1.0/node_modules/next/FILE` to `node_modules/next/FILE`,
 * which the next install keeps valid. In a workspace, that link is in or above `cwd`. Returns the
 * path unchanged if no link leads to the same file.
 */
export function withoutPnpmVersion(path: string, cwd: string): string {
  const [, project, file] = pnpmStorePattern.exec(path) ?? []
  if (project === undefined || file === undefined) return path
  const links = [...listDirectoriesUpFrom(cwd), project].map((each) =>
    join(each, '/node_modules', file),
  )
  return links.find((link) => isSameFile(link, path)) ?? path
}
