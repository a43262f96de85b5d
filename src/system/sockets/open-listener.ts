/** Opens one listening socket for the parent. */

import { fchmodSync, lchownSync } from 'node:fs'
import { isIP } from 'node:net'
import { resolve } from 'node:path'
import { loadBuiltinModule } from '../../common/builtins.js'
import { InternalError, SystemError, UsageError } from '../../common/errors.js'
import { isSameHost, pickListenAddress } from '../../common/ip-address.js'
import {
  formatListenAddress,
  isIPv6Only,
  type ListenAddress,
  type SocketAddress,
  type TcpAddress,
  type UnixAddress,
} from '../../options/listen-address.js'
import { assertAddonLoaded, binding } from '../binding.js'
import { negatedErrno, throwIfErrno } from '../errno.js'
import { hasFacility } from '../facilities.js'
import { findGroup, findUser, parseId, systemUserDatabase } from '../processes/accounts.js'
import { createListenError, toListenError } from './listen-failure.js'
import { canReadBacklogLength, type Listener } from './listeners.js'
import {
  identifySocketFile,
  probePath,
  type SocketFile,
  tryUnlinkIfSameFile,
  unlinkIfSameFile,
  withPathLock,
} from './socket-file.js'
import { type AddressFamily, freshSocketSource, type SocketSource } from './unbound-sockets.js'

/**
 * Opens a TCP or Unix listener. A host name resolves to its first address. `::` also accepts IPv4,
 * unless `ipv6Only` is set. A stale Unix socket file is replaced, and the new file has its owner
 * and mode before any client can connect.
 *
 * @param backlog the backlog size, which the kernel caps at somaxconn
 * @param sockets the source of the socket
 * @throws ListenError with the address and a remedy, leaving nothing open or on disk. UsageError
 * for an unknown owner. SystemError if the addon does not load.
 */
export async function openListener(
  address: ListenAddress,
  backlog: number,
  sockets: SocketSource = freshSocketSource,
): Promise<Listener> {
  // First, because any later error is blamed on the address.
  assertAddonLoaded()
  switch (address.kind) {
    case 'tcp':
      return openTcp(address, { backlog, sockets })
    case 'unix':
      return openUnix(address, { backlog, sockets })
    default:
      throw new InternalError(`${formatListenAddress(address)} is opened by another program`)
  }
}

/** The parameters of `openListener`. */
type OpenOptions = { readonly backlog: number; readonly sockets: SocketSource }

async function openTcp(address: TcpAddress, options: OpenOptions): Promise<Listener> {
  const host = await resolveHost(address)
  if (address.ipv6Only || !isSameHost(host, '::')) return openTcpAt(address, host, options)
  try {
    return openTcpAt(address, host, options)
  } catch (error) {
    // `::` means all addresses, so fall back to IPv4 on a machine without IPv6.
    const code = ((error as Error).cause as NodeJS.ErrnoException | undefined)?.code
    if (code !== 'EAFNOSUPPORT' && code !== 'EADDRNOTAVAIL') throw error
    return openTcpAt(address, '0.0.0.0', options)
  }
}

function openTcpAt(address: TcpAddress, host: string, options: OpenOptions): Listener {
  return bindAndListen(address, isIP(host) === 6 ? 6 : 4, options, (fd) => {
    // Connections of an earlier server in TIME_WAIT must not block the port.
    throwIfErrno(binding.setOption(fd, 'SO_REUSEADDR', 1), 'setsockopt')
    if (isIP(host) === 6) {
      const ipv6OnlyFlag = Number(isIPv6Only({ ...address, host }))
      throwIfErrno(binding.setOption(fd, 'IPV6_V6ONLY', ipv6OnlyFlag), 'setsockopt')
    }
    throwIfErrno(binding.bindTcp(fd, host, address.port), 'bind')
    return undefined
  })
}

async function resolveHost(address: TcpAddress): Promise<string> {
  if (isIP(address.host) !== 0) return address.host
  try {
    return pickListenAddress(
      await loadBuiltinModule('dns').promises.lookup(address.host, { all: true }),
    )
  } catch (error) {
    throw toListenError(address, 'looking up the host name', error)
  }
}

async function openUnix(address: UnixAddress, options: OpenOptions): Promise<Listener> {
  // Store an absolute path, so that the file is found after a chdir. But bind the path as given,
  // because a relative one may be shorter.
  const path = resolve(address.path)
  const owner = resolveOwner(address)
  return withPathLock(path, async () => {
    await removeStaleSocket(address, path)
    const bindSocket = (fd: number) => {
      throwIfErrno(bindWithMode(fd, address), 'bind')
      return identifySocketFile(path)
    }
    return bindAndListen(address, 1, options, bindSocket, owner)
  })
}

/** Binds so that the file is created with the right mode. A later chmod could hit another file. */
export function bindWithMode(
  fd: number,
  { path, mode }: Pick<UnixAddress, 'path' | 'mode'>,
): number {
  if (mode === undefined) return binding.bindUnix(fd, path)
  // On Linux the file gets no more permissions than its socket, so not even a default ACL, which
  // overrides the umask, can add any.
  if (process.platform === 'linux') fchmodSync(fd, mode)
  const oldUmask = process.umask(0o777 & ~mode)
  const result = binding.bindUnix(fd, path)
  process.umask(oldUmask)
  return result
}

type SocketFileOwner = NonNullable<ReturnType<typeof resolveOwner>>

/** Tells chown to keep the owner or group. */
const unchangedOwnerId = -1

/** The owner given in the address, or undefined. Resolved before anything is opened. */
function resolveOwner(address: UnixAddress) {
  const { user, group } = address
  if (user === undefined && group === undefined) return undefined
  const accounts = systemUserDatabase()
  // A numeric id need not exist in the user database.
  const uid =
    user === undefined ? unchangedOwnerId : (parseId(user) ?? findUser(user, accounts)?.uid)
  const gid =
    group === undefined ? unchangedOwnerId : (parseId(group) ?? findGroup(group, accounts))
  const throwUnknown = (kind: string, name: string | undefined) => {
    const addressText = formatListenAddress(address)
    throw new UsageError(
      `listen ${addressText} names the ${kind} ${name}, which does not exist on this system`,
    )
  }
  if (uid === undefined) return throwUnknown('user', user)
  if (gid === undefined) return throwUnknown('group', group)
  return { uid, gid }
}

/** Uses lchown, so that a symlink swapped in meanwhile cannot redirect the change. */
function changeOwner(address: SocketAddress, path: string, { uid, gid }: SocketFileOwner): void {
  try {
    lchownSync(path, uid, gid)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EPERM') throw error
    const reason =
      'only root can change the owner of its file; start as root, or omit user= and group='
    throw createListenError(address, reason, error)
  }
}

const occupiedPathMessages = {
  running: 'the path is already in use by a running server; stop it or choose another path',
  unclear:
    'a socket exists there, and it is unclear whether a server uses it; remove it or choose another path',
  'symbolic link': 'the path is a symbolic link; use its target, or remove it',
  'no socket': 'the path exists and is not a socket; remove it or choose another path',
} as const

/**
 * Removes a stale socket file, or throws if the path is in use. Called while the directory is
 * locked.
 */
async function removeStaleSocket(address: UnixAddress, path: string): Promise<void> {
  try {
    const state = await probePath(path, address.path)
    if (state.kind === 'stale') unlinkIfSameFile(state.file)
    else if (state.kind !== 'nothing') {
      // That is how bind(2) fails on any existing path.
      const cause = new SystemError('bind', 'EADDRINUSE')
      throw createListenError(address, occupiedPathMessages[state.kind], cause)
    }
  } catch (error) {
    throw toListenError(address, 'checking the path', error)
  }
}

/**
 * Opens a socket, calls `bind`, and listens. For a Unix socket `bind` returns the file, which is
 * given to `owner`. On failure, cleans up and throws a ListenError.
 */
function bindAndListen(
  address: SocketAddress,
  family: AddressFamily,
  { backlog, sockets }: OpenOptions,
  bind: (fd: number) => SocketFile | undefined,
  owner?: SocketFileOwner,
): Listener {
  // Callers fall back to IPv4 on this errno. A pool of sockets would report that it is empty.
  const isUnsupported = family === 6 && !hasFacility('ipv6')
  const fd = isUnsupported ? negatedErrno('EAFNOSUPPORT') : sockets.open(family)
  let file: SocketFile | undefined
  try {
    throwIfErrno(fd, 'socket')
    file = bind(fd)
    if (file !== undefined && owner !== undefined) changeOwner(address, file.path, owner)
    throwIfErrno(binding.listen(fd, backlog), 'listen')
    const { host, port } = throwIfErrno(binding.getSocketName(fd), 'getsockname')
    return {
      fd,
      name: address.name,
      address: address.kind === 'tcp' ? { ...address, host, port } : address,
      depthKnown: canReadBacklogLength(fd),
      file,
      inherited: false,
    }
  } catch (error) {
    // Report the first failure, not one of the cleanup.
    if (file !== undefined) tryUnlinkIfSameFile(file)
    if (fd >= 0) sockets.takeBack(fd)
    throw toListenError(address, fd < 0 ? 'opening a socket' : 'binding the socket', error)
  }
}
