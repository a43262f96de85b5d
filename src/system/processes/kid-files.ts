/** Holds the files open that kids are started from, so that a kid fits its parent whatever lies on disk by then. */

import { existsSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { PreforkdError, SystemError } from '../../errors.js'
import { builtFile } from '../../package.js'
import { binding } from '../binding.js'
import { close, openMemoryFile, setCloseOnExec } from '../descriptors.js'
import { orThrow } from '../errno.js'
import { nativeFile, programFd } from '../native-files.js'

/**
 * Where these files stand behind the other descriptors of a new process. The first three are for our own kids, which find the
 * second and the third by the first (native-files.ts).
 */
export const places = { program: 0, addon: 1, launcher: 2, node: 3 } as const

/** Their descriptors, in the order of `places`; none if a program cannot be run by its descriptor. Then it is by its path. */
export type KidFiles = readonly number[]

/** Opens them. Call this before the first kid is started. @throws SystemError, UsageError */
export function openKidFiles(): KidFiles {
  // Yarn's Plug'n'Play finds programs by their names only, and never replaces their files.
  if (!existsSync('/proc/self/fd') || process.versions.pnp !== undefined) return []
  const files: number[] = []
  try {
    files.push(copyInMemory(builtFile('kid.cjs')))
    for (const path of [nativeFile('preforkd.node'), nativeFile('launch'), '/proc/self/exe']) {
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

/** Closes them, when no kid is started any more. */
export function closeKidFiles(files: KidFiles): void {
  for (const fd of files) close(fd)
}

/** The path of a descriptor in the process that opens or executes it. */
export function pathOfDescriptor(fd: number): string {
  return `/proc/self/fd/${fd}`
}

/** Closes them in a kid, which has loaded them. `launches`: it still needs the launcher, for programs of its own. `mayFork`: its workers will need them all. */
export function leaveKidFiles(launches: boolean, mayFork = false): void {
  if (programFd === undefined) return
  for (const offset of [places.program, places.addon, places.launcher]) {
    if (mayFork || (launches && offset === places.launcher)) setCloseOnExec(programFd + offset)
    else close(programFd + offset)
  }
}

/** A copy, because some tools write a new release into the old file, which would change an open one too. */
function copyInMemory(path: string): number {
  const text = readFileSync(path)
  const fd = openMemoryFile()
  // A sandbox may refuse it.
  if (fd === undefined) return openSync(path, 'r')
  try {
    writeFileSync(fd, text)
    // All kids have this descriptor, and those of other users may be hostile.
    orThrow(binding.seal(fd), 'fcntl', path)
    return fd
  } catch (error) {
    close(fd)
    throw error
  }
}
