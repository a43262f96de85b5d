/** What parent and kid share about the files that a kid loads. Only with the `watch` option. */

import { statSync } from 'node:fs'

/**
 * If this variable is set, Node.js reports through `process.send` which files it loads or fails to
 * find.
 */
export const reportDependenciesVariable = 'WATCH_REPORT_DEPENDENCIES'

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
