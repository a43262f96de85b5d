/** Rotates a log file by size: FILE becomes FILE.1, FILE.1 becomes FILE.2, and so on. */

import { promises as fs } from 'node:fs'
import { defaultMaxFiles } from '../../../options/definitions/log-files.js'
import { withPathLock } from '../../../system/sockets/socket-file.js'

/** When to rotate a file, and how many old files to keep. */
export interface LogRotation {
  readonly maxBytes: number
  readonly maxFiles: number
  /** Receives one sentence when rotation begins to fail. */
  readonly onFailure: (message: string) => void
}

/** Returns undefined if there is no size limit. */
export function createRotation(
  maxBytes: number | undefined,
  maxFiles: number | undefined,
  onFailure: LogRotation['onFailure'],
): LogRotation | undefined {
  if (maxBytes === undefined) return undefined
  return { maxBytes, maxFiles: maxFiles ?? defaultMaxFiles, onFailure }
}

/** The path of an old file. Number 1 is the newest, and 0 is the file in use. */
export function rotatedPath(path: string, number: number): string {
  return number === 0 ? path : `${path}.${number}`
}

/**
 * Rotates the file if `byteCount` more bytes would exceed the limit. Resolves to the inode that is
 * at `path` afterwards, or to undefined if the caller has to create the file.
 *
 * Several processes may append to one file: both parents of an upgrade, or the servers of a list.
 * So the size comes from the file system, and is checked again under a lock. Otherwise each process
 * would rotate, and push out old files for nearly empty ones.
 */
export async function rotateIfFull(
  path: string,
  byteCount: number,
  { maxBytes, maxFiles }: LogRotation,
): Promise<bigint | undefined> {
  const inspectFile = async () => {
    const stats = await fs.stat(path, { bigint: true }).catch(ignoreMissingFile)
    const size = Number(stats?.size ?? 0)
    return { inode: stats?.ino, isFull: size > 0 && size + byteCount > maxBytes }
  }
  const unlocked = await inspectFile()
  if (!unlocked.isFull) return unlocked.inode
  return withPathLock(path, async () => {
    const locked = await inspectFile()
    if (!locked.isFull) return locked.inode
    await shiftRotatedFiles(path, maxFiles)
    return undefined
  })
}

/** Shifts only up to the first free number, so that repeated failures do not push out old files. */
async function shiftRotatedFiles(path: string, maxFiles: number): Promise<void> {
  let last = 1
  while (last < maxFiles && (await fs.stat(rotatedPath(path, last)).catch(ignoreMissingFile)))
    last++
  for (let number = last; number > 0; number--) {
    await fs.rename(rotatedPath(path, number - 1), rotatedPath(path, number))
  }
}

function ignoreMissingFile(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT') throw error
  return undefined
}
