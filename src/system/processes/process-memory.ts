/** Reads the memory usage of a process from /proc. Linux only. */

import { readSmallProcFile } from './proc.js'
import { pagesToBytes } from './stat.js'

/**
 * A process's private memory in bytes; undefined if it has exited, if access is denied, or if this
 * is not Linux.
 */
export function privateBytes(pid: number): number | undefined {
  const rollup = readSmallProcFile(`/proc/${pid}/smaps_rollup`)
  if (rollup === '') return undefined
  const matches = rollup.matchAll(/^Private_(?:Clean|Dirty|Hugetlb):\s+(\d+) kB$/gm)
  return [...matches].reduce((sum, [, kib]) => sum + Number(kib) * 1_024, 0)
}

/**
 * A process's resident bytes that are not backed by a file, so the kernel cannot drop them. This is
 * what a cgroup counts as "anon", and any user may read it. Undefined if the process has exited or
 * this is not Linux.
 */
export function anonymousBytes(pid: number): number | undefined {
  const [, resident, fileBacked] = readSmallProcFile(`/proc/${pid}/statm`).split(' ')
  return fileBacked === undefined ? undefined : pagesToBytes(Number(resident) - Number(fileBacked))
}

/** Like `anonymousBytes`, but forked processes split the pages that they share, if that is known. */
export function proportionalAnonymousBytes(pid: number): number | undefined {
  const [, kib] =
    /^Pss_Anon:\s+(\d+) kB$/m.exec(readSmallProcFile(`/proc/${pid}/smaps_rollup`)) ?? []
  return kib === undefined ? anonymousBytes(pid) : Number(kib) * 1_024
}
