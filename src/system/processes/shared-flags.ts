/**
 * Keeps a spawn from clearing O_NONBLOCK on descriptors that other processes share.
 *
 * libuv spawns with posix_spawn on macOS, and after 1.52.1 on Linux too. It then makes every
 * descriptor that it passes blocking, and sometimes one that it does not pass. A kid would sleep in
 * accept() on such a listener. With fork, libuv does that only to stdin, stdout and stderr.
 *
 * libuv forks if it has to set a group, so the child is given the group that it would have anyway.
 */

import { type SpawnOptions, spawnSync } from 'node:child_process'
import { binding } from '../binding.js'
import { negatedErrno } from '../errno.js'

/** The parts of the options of `spawn`, or of `cluster.settings`, that matter here. */
interface SpawnRequest extends Pick<SpawnOptions, 'uid' | 'gid'> {
  readonly stdio?: string | readonly unknown[] | undefined
}

/** Options to add to those of the spawn. */
type ExtraOptions = Pick<SpawnOptions, 'gid'>

/** Errors that mean a temporary shortage, and say nothing about the group. */
const shortageErrnos = ['EAGAIN', 'EMFILE', 'ENFILE', 'ENOMEM']

let canSetOwnGroup: boolean | undefined

/** Calls `spawn`, which must start the process synchronously, and returns its result. */
export function spawnKeepingFlags<Child>(
  { stdio, uid, gid }: SpawnRequest,
  spawn: (extraOptions: ExtraOptions) => Child,
): Child {
  const fds = Array.isArray(stdio) ? stdio.slice(3).filter((fd) => typeof fd === 'number') : []
  const forksAnyway = (uid ?? gid) != null || alwaysForks(process.platform, process.versions.uv)
  if (fds.length === 0 || forksAnyway) return spawn({})
  const spawnAndRestore = () => spawnAndRestoreFlags([...fds, ...listTemporaryFds(stdio)], spawn)
  const ownGid = findSettableGid()
  if (ownGid === undefined) return spawnAndRestore()
  // Before it sets the group, libuv drops all supplementary groups if it may. Without CAP_SETGID it
  // may not, and exec gives the capability back. Other systems have no such way, so root loses
  // them.
  const changed = binding.setGroupCapability(0)
  if (changed < 0 && changed !== negatedErrno('ENOTSUP')) return spawnAndRestore()
  try {
    return spawn({ gid: ownGid })
  } finally {
    // This cannot fail, because the capability is still permitted.
    if (changed === 1) binding.setGroupCapability(1)
  }
}

/** Whether this libuv has no other way to spawn than fork. Pure. */
export function alwaysForks(platform: string, libuvVersion: string): boolean {
  const [major, minor = 0, patch = 0] = libuvVersion.split(/\D/).map(Number)
  return platform === 'linux' && major === 1 && (minor < 52 || (minor === 52 && patch <= 1))
}

/** This process's group; undefined if a child could not set it. */
function findSettableGid(): number | undefined {
  const gid = process.getgid?.()
  if (gid === undefined || gid !== process.getegid?.()) return undefined
  // Node.js takes a signed 32-bit number.
  const signedGid = gid | 0
  canSetOwnGroup ??= probeGid(signedGid)
  return canSetOwnGroup === false ? undefined : signedGid
}

/**
 * Whether a child that sets this group gets as far as exec; undefined if the probe could not run. A
 * seccomp filter may refuse setgid, or kill the child for setgroups, as `~@privileged` in systemd.
 */
function probeGid(gid: number): boolean | undefined {
  const { error } = spawnSync('/dev/null/none', { gid, stdio: 'ignore' })
  const { code = '' } = (error ?? {}) as NodeJS.ErrnoException
  return shortageErrnos.includes(code) ? undefined : code === 'ENOTDIR'
}

/**
 * The numbers to which libuv may move descriptors in the child: the first ones after `stdio` that
 * it does not pass. By mistake, it makes this process's descriptors with those numbers blocking.
 */
function listTemporaryFds({ length }: NonNullable<SpawnRequest['stdio']> = []): number[] {
  return Array.from({ length: 2 * length }, (_, index) => length + index)
}

/** The last resort, in which the descriptors are blocking until the child has called exec. */
function spawnAndRestoreFlags<Child>(
  fds: readonly number[],
  spawn: (extraOptions: ExtraOptions) => Child,
): Child {
  const savedFlags = fds.map((fd) => [fd, binding.getStatusFlags(fd)] as const)
  try {
    return spawn({})
  } finally {
    // Only a bad descriptor fails here, and the spawn reports that.
    for (const [fd, flags] of savedFlags) if (flags >= 0) binding.setStatusFlags(fd, flags)
  }
}

/**
 * For a stdout that kids share, so that a stalled reader blocks none of them. libuv clears the flag
 * for all of them in each spawn that passes it on. Does nothing if stdout is closed.
 */
export function makeStdoutNonBlocking(): void {
  const flags = binding.getStatusFlags(1)
  if (flags >= 0) binding.setStatusFlags(1, flags | binding.O_NONBLOCK)
}
