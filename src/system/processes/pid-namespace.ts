/** Identifies pid namespaces. Each container has its own, with its own process 1. Linux only. */

import { tryReadLink } from '../../common/read-link.js'

/** The inode number of a process's pid namespace. Undefined if /proc does not show it. */
export function readPidNamespace(pid: number | 'self'): string | undefined {
  return tryReadLink(`/proc/${pid}/ns/pid`)?.match(/\d+/)?.[0]
}

/**
 * Whether a process is known to be outside our pid namespace. `peerPid` is from SO_PEERCRED, which
 * reports 0 for a process that we cannot see. Other systems always report 0.
 */
export function isInOtherPidNamespace(peerPid: number): boolean {
  if (peerPid === 0) return process.platform === 'linux'
  const namespace = readPidNamespace(peerPid)
  return namespace !== undefined && namespace !== readPidNamespace('self')
}
