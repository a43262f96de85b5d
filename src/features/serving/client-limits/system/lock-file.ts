/** The empty file in which a server's kids lock a byte for each connection. */

import { tmpdir } from 'node:os'
import { SystemError } from '../../../../common/errors.js'
import { binding } from '../../../../system/binding.js'
import { openMemoryFile } from '../../../../system/descriptors.js'
import { negatedErrno, throwIfErrno } from '../../../../system/errno.js'
import { openUnlinkedFileIn } from '../../../../system/files/shared-memory.js'

/** POSIX allows either for a byte that another process has locked. */
const lockedErrnos = [negatedErrno('EAGAIN'), negatedErrno('EACCES')]
const EINTR = negatedErrno('EINTR')

/**
 * Creates the file without a name, so that no other user can lock it.
 * @throws SystemError
 */
export function openLockFile(): number {
  return openMemoryFile() ?? openUnlinkedFile()
}

/** For systems without memfd_create(2). */
function openUnlinkedFile(): number {
  try {
    return openUnlinkedFileIn(tmpdir())
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException
    throw new SystemError('creating the lock file for maxPerClient', code, tmpdir())
  }
}

/**
 * Returns false if another process has the byte. It succeeds for a byte that this process has.
 * @throws SystemError (ENOLCK)
 */
export function tryLockByte(fd: number, offset: bigint): boolean {
  const result = setByteLock(fd, offset, true)
  return !lockedErrnos.includes(result) && throwIfErrno(result, 'locking a byte') === 0
}

/** Fails, and returns false, only if the kernel has no memory to split a range of locked bytes. */
export function unlockByte(fd: number, offset: bigint): boolean {
  return setByteLock(fd, offset, false) === 0
}

function setByteLock(fd: number, offset: bigint, isLocked: boolean): number {
  for (;;) {
    const result = binding.setByteLock(fd, offset, isLocked)
    if (result !== EINTR) return result
  }
}
