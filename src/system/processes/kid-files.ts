/**
 * Keeps the files that kids start from open, so that kids match their parent's version even after a
 * deploy replaces those files.
 */

import { existsSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { PreforkdError, SystemError } from '../../common/errors.js'
import { distFilePath } from '../../common/package.js'
import { binding } from '../binding.js'
import { close, openMemoryFile, setCloseOnExec } from '../descriptors.js'
import { throwIfErrno } from '../errno.js'
import { bundleFd, nativeFilePath } from '../native-files.js'
import { createCodeCacheComment } from './code-cache.js'

/**
 * The offsets of these files after a new process's other descriptors. The first three are for
 * Node.js kids, which find the second and third relative to the first (native-files.ts).
 */
export const kidFileOffsets = { program: 0, addon: 1, launcher: 2, node: 3 } as const

/**
 * The descriptors, in the order of `kidFileOffsets`. Empty if programs must be run by path instead.
 */
export type KidFiles = readonly number[]

/**
 * Opens the files. Call it before the first kid is spawned. Only the kids of an app can use a code
 * cache, because Node.js itself loads the bundle for the others.
 * @throws SystemError, UsageError
 */
export function openKidFiles({ withCodeCache = false } = {}): KidFiles {
  // Yarn Plug'n'Play resolves modules only by path, and never replaces their files.
  if (!existsSync('/proc/self/fd') || process.versions.pnp !== undefined) return []
  const files: number[] = []
  try {
    files.push(copyInMemory(distFilePath('kid.cjs'), withCodeCache))
    for (const path of [
      nativeFilePath('preforkd.node'),
      nativeFilePath('launch'),
      '/proc/self/exe',
    ]) {
      files.push(openSync(path, 'r'))
    }
    return files
  } catch (error) {
    closeKidFiles(files)
    if (error instanceof PreforkdError) throw error
    const { code = '', path } = error as NodeJS.ErrnoException
    throw new SystemError('open', code, path)
  }
}

/** Call this when no more kids will be spawned. */
export function closeKidFiles(files: KidFiles): void {
  for (const fd of files) close(fd)
}

/**
 * Closes these files in a kid that has loaded them. `needsLauncher` keeps the launcher, for the
 * programs that the kid runs. `mayFork` keeps all of them, for its workers.
 */
export function closeInheritedKidFiles(needsLauncher: boolean, mayFork = false): void {
  if (bundleFd === undefined) return
  for (const offset of [kidFileOffsets.program, kidFileOffsets.addon, kidFileOffsets.launcher]) {
    if (mayFork || (needsLauncher && offset === kidFileOffsets.launcher))
      setCloseOnExec(bundleFd + offset)
    else close(bundleFd + offset)
  }
}

/**
 * Copies the file into a memfd, because some deploy tools overwrite files in place, which would
 * change an open file too.
 */
function copyInMemory(path: string, withCodeCache: boolean): number {
  const text = readFileSync(path)
  const fd = openMemoryFile()
  // A sandbox may deny memfd_create.
  if (fd === undefined) return openSync(path, 'r')
  try {
    writeFileSync(fd, text)
    if (withCodeCache) writeFileSync(fd, createCodeCacheComment(text.toString()))
    // All kids share this descriptor, and those of another user are untrusted.
    throwIfErrno(binding.seal(fd), 'fcntl', path)
    return fd
  } catch (error) {
    close(fd)
    // RLIMIT_FSIZE limits a memfd too.
    if ((error as NodeJS.ErrnoException).code === 'EFBIG') return openSync(path, 'r')
    throw error
  }
}
