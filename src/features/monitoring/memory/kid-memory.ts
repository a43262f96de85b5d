/**
 * Reads a kid's memory usage from /proc, once per second if `maxRss` is set or memory limits the
 * pool. Linux only.
 */

import { anonymousBytes, privateBytes } from '../../../system/processes/process-memory.js'
import { readProcessStat } from '../../../system/processes/stat.js'

/**
 * The bytes of a kid that count against `limit`: its RSS, or with `privateOnly` its private memory.
 * Reading that takes the kernel a millisecond, so it is done only if the RSS exceeds the limit.
 * gVisor lacks that figure, and only root may read it for an undumpable kid. Anonymous memory is
 * the closest substitute.
 */
export function measureKidMemory(
  pid: number,
  privateOnly: boolean,
  limit: number,
): number | undefined {
  const residentBytes = readProcessStat(pid)?.rss
  return privateOnly && residentBytes !== undefined && residentBytes > limit
    ? (privateBytes(pid) ?? anonymousBytes(pid))
    : residentBytes
}
