/** Creates files without a name, which processes map to share memory. */

import { ftruncateSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { close, openMemoryFile } from '../descriptors.js'
import { hasFacility } from '../facilities.js'

/**
 * Returns a file of `size` zero bytes, close-on-exec: a memfd, or else an unlinked temporary file.
 * Undefined if neither can be created.
 */
export function openSharedMemory(size: number): number | undefined {
  const fd = openMemoryFile()
  if (fd === undefined) return openUnlinkedFile(size)
  try {
    ftruncateSync(fd, size)
    return fd
  } catch {
    // EFBIG: RLIMIT_FSIZE is too low.
    close(fd)
    return undefined
  }
}

/** Whether `openSharedMemory` can work on this host. */
export function hasSharedMemory(): boolean {
  if (hasFacility('memfd')) return true
  const fd = openUnlinkedFile(1)
  if (fd !== undefined) close(fd)
  return fd !== undefined
}

/** The substitute for a memfd. Undefined if no temporary directory is writable. */
export function openUnlinkedFile(size: number): number | undefined {
  // /dev/shm is never written to a disk, and even a read-only container usually has it.
  for (const parent of ['/dev/shm', tmpdir(), '/tmp']) {
    let fd: number | undefined
    try {
      fd = openUnlinkedFileIn(parent)
      // Not ftruncate: on a full disk, a write to a mapped hole would kill the writer with SIGBUS.
      writeFileSync(fd, Buffer.alloc(size))
      return fd
    } catch {
      if (fd !== undefined) close(fd)
    }
  }
  return undefined
}

/**
 * Returns an empty file without a name, which no other user can have opened.
 * @throws a node:fs error
 */
export function openUnlinkedFileIn(parent: string): number {
  const directory = mkdtempSync(join(parent, 'preforkd-memory-'))
  try {
    return openSync(join(directory, 'file'), 'wx+', 0o600)
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}
