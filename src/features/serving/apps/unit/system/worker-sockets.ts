/** Connects the parent to a process that it does not spawn, without passing a descriptor. */

import { chmodSync, constants, fstatSync, lstatSync, openSync } from 'node:fs'
import { SystemError } from '../../../../../common/errors.js'
import { binding } from '../../../../../system/binding.js'
import { close, isReadable, openUnixSocket } from '../../../../../system/descriptors.js'
import { throwIfErrno } from '../../../../../system/errno.js'
import { hasFacility } from '../../../../../system/facilities.js'
import { tryUnlink } from '../../../../../system/files/unlink.js'
import { fdPath } from '../../../../../system/processes/proc.js'
import { peerCredentials } from '../../../../../system/sockets/connection-ends.js'

/*
 * A worker needs pipes to the parent, but its primary spawns it. So the primary listens on a Unix
 * socket for a moment, the parent connects once for each pipe, and the worker inherits what the
 * primary accepts.
 *
 * That socket is a file with mode 0600, because other users could fill the backlog of an abstract
 * one. The primary also listens on an abstract socket, in case it cannot create the file (a
 * read-only container) or the parent cannot open it (root without CAP_DAC_OVERRIDE).
 *
 * Both sides check the pid of their peer (SO_PEERCRED). If the system does not report it, the
 * primary counts the connections instead: see `assertNoOtherClient`.
 *
 * Other systems than Linux have no abstract sockets, and report only the user of a peer. There the
 * file is the only way, and its mode and its owner take the place of the pids.
 */

/** O_PATH on Linux, which Node.js does not export. It can open a socket file. */
const openPathOnlyFlag = 0o10000000
/** Room for all pipes of a worker, which the parent connects before the first is accepted. */
const backlog = 128

/**
 * Returns a listener; undefined if the system has no abstract sockets.
 * @throws SystemError
 */
export function listenAtName(name: string): number | undefined {
  if (!isLinux()) return undefined
  return openUnixSocket((fd) => {
    throwIfErrno(binding.bindUnix(fd, name), 'bind')
    throwIfErrno(binding.listen(fd, backlog), 'listen')
  })
}

/** Returns a listener that only this user can reach; undefined if the file cannot be created. */
export function listenAtFile(path: string): number | undefined {
  const fd = openUnixSocket()
  const isBound = binding.bindUnix(fd, path) === 0
  try {
    if (isBound) {
      // Nobody can connect before listen().
      chmodSync(path, 0o600)
      throwIfErrno(binding.listen(fd, backlog), 'listen')
      return fd
    }
  } catch {
    tryUnlink(path)
  }
  close(fd)
  return undefined
}

/**
 * Like `connectToName`, for a socket file. Returns undefined if it cannot be used. A kid controls
 * the path, and must not be able to point it to another socket, which root would then connect to.
 */
export function connectToFile(path: string, pid: number): number | undefined {
  if (!isLinux()) return connectToOwnedFile(path, pid)
  if (!hasFacility('peerCredentials')) return undefined
  let file: number | undefined
  try {
    file = openSync(path, openPathOnlyFlag | constants.O_NOFOLLOW)
    const stats = fstatSync(file, { bigint: true })
    return stats.isSocket() && stats.nlink === 1n ? connectToName(fdPath(file), pid) : undefined
  } catch {
    return undefined
  } finally {
    if (file !== undefined) close(file)
  }
}

/**
 * Without O_PATH, the path can be swapped after the check. So the file's owner must be the user who
 * listens, and a kid gains no connection that it could not make itself.
 */
function connectToOwnedFile(path: string, pid: number): number | undefined {
  let fd: number | undefined
  try {
    const stats = lstatSync(path, { bigint: true })
    if (!stats.isSocket() || stats.nlink !== 1n) return undefined
    fd = connectToName(path, pid)
    const listeningUid = peerCredentials(fd)?.uid ?? process.geteuid?.()
    if (listeningUid === Number(stats.uid)) return fd
  } catch {
    // The primary could not create the file, or has died.
  }
  if (fd !== undefined) close(fd)
  return undefined
}

/**
 * Returns a non-blocking connection to `name`, on which process `pid` must listen.
 * @throws SystemError
 */
export function connectToName(name: string, pid: number): number {
  return openUnixSocket((fd) => {
    // As in `openGuardedPipe`. Linux before 6.16 does not have this option.
    binding.setOption(fd, 'SO_PASSRIGHTS', 0)
    throwIfErrno(binding.connectUnix(fd, name), 'connect')
    if (!mayBeExpectedPeer(fd, pid))
      throw new SystemError('connect', 'EACCES', 'another process listens')
  })
}

/**
 * Accepts the next pending connection from process `pid`.
 * @throws SystemError if there is none
 */
export function acceptFromProcess(listener: number, pid: number): number {
  for (;;) {
    const fd = throwIfErrno(binding.accept(listener), 'accept')
    if (mayBeExpectedPeer(fd, pid)) return fd
    close(fd)
  }
}

/**
 * Call this after accepting as many connections as the parent has made. All of those were in the
 * backlog already, so if none is left, all accepted ones are the parent's.
 * @throws SystemError if `acceptFromProcess` could not check the peers, and another process has
 * connected
 */
export function assertNoOtherClient(listener: number): void {
  if (!reportsPeerPid() && isReadable(listener)) {
    throw new SystemError('accept', 'EACCES', 'another process has connected')
  }
}

/**
 * Returns a copy of a descriptor, close-on-exec.
 * @throws SystemError (EMFILE)
 */
export function duplicateFd(fd: number): number {
  return throwIfErrno(binding.duplicate(fd, 3), 'fcntl', `descriptor ${fd}`)
}

function mayBeExpectedPeer(fd: number, pid: number): boolean {
  if (!reportsPeerPid()) return true
  const credentials = binding.getPeerCredentials(fd)
  return typeof credentials !== 'number' && credentials[0] === pid
}

function reportsPeerPid(): boolean {
  return isLinux() && hasFacility('peerCredentials')
}

function isLinux(): boolean {
  return process.platform === 'linux'
}
