/** The path by which this process can start another Node.js. */

import { existsSync } from 'node:fs'

/** A deploy may have deleted the file. Linux then still executes it through /proc. */
export function nodeExecutable(): string {
  return existsSync(process.execPath) ? process.execPath : '/proc/self/exe'
}
