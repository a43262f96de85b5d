/** Resolves the directory symlinks in paths once, and caches the results. */

import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import { resolveDirectorySymlinks } from '../../../common/directory.js'

/** Maps an absolute path to the resolved path that kids use. */
export type PinnedPathResolver = (path: string) => string

export class PinnedPaths {
  readonly #resolvedPaths = new Map<string, string>()
  /** The files and directories that were reached through a symlink. */
  readonly #symlinkTargets: string[] = []

  readonly pinPath: PinnedPathResolver = (path) => {
    const cachedPath = this.#resolvedPaths.get(path)
    if (cachedPath !== undefined) return cachedPath
    const resolvedPath = resolveDirectorySymlinks(path)
    this.#resolvedPaths.set(path, resolvedPath)
    // An entry file may be given without its extension.
    if (resolvedPath !== path)
      this.#symlinkTargets.push(existsSync(resolvedPath) ? resolvedPath : dirname(resolvedPath))
    return resolvedPath
  }

  /** Whether any symlink now points somewhere else. */
  hasMovedSymlink(): boolean {
    return [...this.#resolvedPaths].some(
      ([path, resolved]) => resolveDirectorySymlinks(path) !== resolved,
    )
  }

  /** Whether any symlink target has been deleted. */
  hasDeletedTarget(): boolean {
    return !this.#symlinkTargets.every((target) => existsSync(target))
  }
}
