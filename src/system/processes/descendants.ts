/**
 * Finds the descendants of a child of this process, even after it has exited. Linux only.
 *
 * A daemon leaves its group and its parent, so every process since that child is a candidate. On a
 * busy server nearly all of them are other programs, so the cheapest checks come first.
 */

import { listPids, readLastPid } from './proc.js'
import { sessionOf } from './process.js'
import { isAwaitedChild } from './reaper.js'
import { readProcessStat } from './stat.js'

/** Bounds the search on a machine that starts processes faster than they can be checked. */
const maxScans = 8
/** Up to this many pids, trying each costs less than listing /proc. */
const maxTriedPids = 256

/** The pids that were assigned from `first` to `last`. */
export interface PidRange {
  readonly first: number
  readonly last: number
}

/** This process, its ancestors and init; 'unknown' if /proc hides one of them. */
let adopters: ReadonlySet<number> | 'unknown' | undefined

/**
 * Whether `matches` is true for a descendant of `leader`, a child that was given its own session.
 * It may be called for other processes too. The result is also true if the search is given up.
 */
export function mayHaveDescendant(leader: number, matches: (pid: number) => boolean): boolean {
  const checkedPids = new Set([process.pid])
  // A descendant may fork and exit during a scan.
  for (let scan = 0; scan < maxScans; scan++) {
    const range = { first: leader, last: readLastPid() }
    const pids = listCandidates(range).filter((pid) => !checkedPids.has(pid))
    if (pids.length === 0) return false
    if (pids.some((pid) => mayBeDescendant(pid, range) && matches(pid))) return true
    for (const pid of pids) checkedPids.add(pid)
  }
  return true
}

/** Linux assigns pids in ascending order, and wraps around at `pid_max`. Pure. */
export function isInPidRange(pid: number, { first, last }: PidRange): boolean {
  return first <= last ? pid >= first && pid <= last : pid >= first || pid <= last
}

/** The result may include the ids of threads, and of processes that are gone. */
function listCandidates(range: PidRange): number[] {
  const length = range.last - range.first + 1
  return length > 0 && length <= maxTriedPids
    ? Array.from({ length }, (_, index) => range.first + index)
    : listPids().filter((pid) => isInPidRange(pid, range))
}

function mayBeDescendant(pid: number, range: PidRange): boolean {
  if (isAwaitedChild(pid)) return false
  // A descendant is in the leader's session, or in a newer one.
  const session = sessionOf(pid)
  if (session === range.first) return true
  if (session === undefined || !isInPidRange(session, range)) return false
  // Its parent is another descendant, or has adopted it.
  const parent = readProcessStat(pid)?.parent
  if (parent === undefined || isInPidRange(parent, range)) return true
  // A process never gains an ancestor, so this list stays complete.
  adopters ??= listAdopters()
  return adopters === 'unknown' || adopters.has(parent)
}

function listAdopters(): ReadonlySet<number> | 'unknown' {
  // 0 stands for a parent outside this pid namespace.
  const pids = new Set([0, 1, process.pid])
  let pid: number | undefined = process.ppid
  while (pid !== undefined && !pids.has(pid)) {
    pids.add(pid)
    pid = readProcessStat(pid)?.parent
  }
  return pid === undefined ? 'unknown' : pids
}
