/** Makes a running process run out of file descriptors by lowering its RLIMIT_NOFILE. */

import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'

/**
 * Lets the process open only `spare` more file descriptors. Returns a function that restores the
 * limit.
 */
export function limitDescriptors(pid: number, spare = 0): () => void {
  const openFds = new Set(readdirSync(`/proc/${pid}/fd`).map(Number))
  let freeFd = 0
  for (let sparesLeft = spare; openFds.has(freeFd) || sparesLeft-- > 0; ) freeFd++
  const [, before = ''] =
    /^Max open files\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/limits`, 'latin1')) ?? []
  const setSoftLimit = (soft: number | string) =>
    execFileSync('prlimit', ['--pid', String(pid), `--nofile=${soft}:`])
  setSoftLimit(freeFd)
  return () => void setSoftLimit(before)
}
