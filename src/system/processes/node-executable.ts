/** The path with which this process can spawn another Node.js. */

import { existsSync } from 'node:fs'

/**
 * The path for spawning another Node.js. If a deploy has deleted the binary, Linux can still
 * execute it through /proc/self/exe.
 */
export function nodeExecutable(): string {
  return existsSync(process.execPath) ? process.execPath : '/proc/self/exe'
}
