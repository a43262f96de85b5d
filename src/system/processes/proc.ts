/**
 * Reads files under /proc and /sys, and lists processes, threads and descriptors. What is missing
 * or unreadable counts as empty.
 */

import { readdirSync, readFileSync } from 'node:fs'
import { tryReadLink } from '../../common/read-link.js'

/** Returns an empty string if the file is gone or unreadable, or if this is not Linux. */
export function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'latin1')
  } catch {
    return ''
  }
}

/**
 * Like `readOrEmpty`, for files that are read every second and of which only the numbers matter.
 * Node.js reads UTF-8 in one native call, without allocating buffers.
 */
export function readSmallProcFile(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}

/** The number after `name` at the start of a line; 0 if there is none. */
export function parseProcField(text: string, name: string): number {
  return Number(new RegExp(`^${name}\\s+(\\d+)`, 'm').exec(text)?.[1] ?? 0)
}

/** Returns an empty list if the directory is gone or unreadable, or if this is not Linux. */
export function listOrEmpty(folder: string): string[] {
  try {
    return readdirSync(folder)
  } catch {
    return []
  }
}

/** The pids of all visible processes. */
export function listPids(): number[] {
  return listOrEmpty('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
}

/** The thread ids of a process. That of its main thread equals its pid. */
export function listThreads(pid: number | 'self'): number[] {
  return listOrEmpty(`/proc/${pid}/task`).map(Number)
}

/** The children that one thread has started, oldest first. Some kernels do not list them. */
export function listThreadChildren(pid: number | 'self', thread: number): number[] {
  return (readOrEmpty(`/proc/${pid}/task/${thread}/children`).match(/\d+/g) ?? []).map(Number)
}

/** The pids of the direct children of a process. */
export function childPids(pid: number): number[] {
  return listThreads(pid).flatMap((thread) => listThreadChildren(pid, thread))
}

/** The open descriptors of a process. */
export function listFds(pid: number | 'self'): number[] {
  return listOrEmpty(`/proc/${pid}/fd`).map(Number)
}

/** The path that opens the file behind a descriptor, even if it is deleted or has no name. */
export function fdPath(fd: number): string {
  return fdPathOf('self', fd)
}

/** Like `fdPath`, for a descriptor of any process. */
export function fdPathOf(pid: number | 'self', fd: number): string {
  return `/proc/${pid}/fd/${fd}`
}

/** A descriptor's link target, such as `socket:[4711]`. Undefined if it is closed or hidden. */
export function readFdTarget(pid: number | 'self', fd: number): string | undefined {
  return tryReadLink(fdPathOf(pid, fd))
}

/** A process's descriptors and their link targets. */
export function openFilesOf(pid: number | 'self'): (readonly [fd: number, target: string])[] {
  return listFds(pid).flatMap((fd) => {
    // It may be closed by now, as the descriptor of the directory listing always is.
    const target = readFdTarget(pid, fd)
    return target === undefined ? [] : [[fd, target] as const]
  })
}

/** The pid that Linux has assigned last; 0 if that is unknown. */
export function readLastPid(): number {
  return Number(readSmallProcFile('/proc/loadavg').split(' ')[4] ?? 0)
}

/** This process's RLIMIT_FSIZE in bytes; undefined without /proc. */
export function readFileSizeLimit(): number | undefined {
  const limit = /^Max file size\s+(\w+)/m.exec(readSmallProcFile('/proc/self/limits'))?.[1]
  return limit === undefined ? undefined : Number(limit.replace('unlimited', 'Infinity'))
}
