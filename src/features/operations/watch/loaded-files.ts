/** The line format in which a kid reports the files that it loads. Only with the `watch` option. */

import { statSync } from 'node:fs'
import { fileURLToPath, pathToFileURL } from 'node:url'

/**
 * If this variable is set, Node.js reports through `process.send` which files it loads or fails to
 * find.
 */
export const reportDependenciesVariable = 'WATCH_REPORT_DEPENDENCIES'

/** A file and its version at the time when a kid loaded it. */
export interface LoadedFile {
  readonly path: string
  /** See `fileVersion`. */
  readonly version: string | undefined
}

/**
 * A string that changes whenever the file is written or replaced. Empty if the file is missing;
 * undefined if it is inaccessible.
 */
export function fileVersion(path: string): string | undefined {
  try {
    const stats = statSync(path, { throwIfNoEntry: false })
    return stats === undefined ? '' : `${stats.mtimeMs}-${stats.size}`
  } catch {
    return undefined
  }
}

/** Formats the line for one file. */
export function formatLoadedFile({ path, version }: LoadedFile): string {
  const versionSuffix = version === undefined ? '' : ` ${version}`
  return `${pathToFileURL(path).href}${versionSuffix}\n`
}

/**
 * Parses a line without its newline. Returns undefined if it is invalid, because kids are not
 * trusted.
 */
export function parseLoadedFile(line: string): LoadedFile | undefined {
  // Check cheaply first: an invalid URL costs 5 us, and a kid can write 65,536 lines at once.
  if (!line.startsWith('file:///')) return undefined
  const [url = '', version] = line.split(' ')
  try {
    const path = fileURLToPath(url)
    return path.includes('\0') ? undefined : { path, version }
  } catch {
    return undefined
  }
}
