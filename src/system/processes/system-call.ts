/**
 * Finds the system call in which a process is blocked, for kids that block outside JavaScript.
 * Linux only, and only if the parent may read /proc/PID/syscall.
 */

import { listThreadChildren, readFdTarget, readOrEmpty } from './proc.js'

/**
 * The numbers of system calls whose first argument is a descriptor, by CPU architecture and by
 * action.
 */
const fdSyscalls: Readonly<Record<string, Readonly<Record<string, readonly number[]>>>> = {
  x64: {
    reading: [0, 17, 19, 45, 47],
    'writing to': [1, 18, 20, 44, 46],
    connecting: [42],
    locking: [72, 73],
    syncing: [74, 75],
  },
  arm64: {
    reading: [63, 65, 67, 207, 212],
    'writing to': [64, 66, 68, 206, 211],
    connecting: [203],
    locking: [25, 32],
    syncing: [82, 83],
  },
}

/**
 * What the main thread is waiting for, in words that follow "it was"; undefined if it is running or
 * this is unknown.
 */
export function describeSyscall(pid: number): string | undefined {
  const [number = '', first = ''] = readOrEmpty(`/proc/${pid}/syscall`).trim().split(' ')
  if (!/^\d+$/.test(number)) return undefined
  const syscalls = Object.entries(fdSyscalls[process.arch] ?? {})
  const [action] = syscalls.find(([, numbers]) => numbers.includes(Number(number))) ?? []
  const file = action && readFdTarget(pid, Number(first))
  if (file !== undefined) return `${action} ${file}`
  // Waiting for a child process involves several other calls, so guess from the newest child.
  const child = listThreadChildren(pid, pid).at(-1)
  const name = child && readOrEmpty(`/proc/${child}/comm`).trim()
  return name ? `possibly waiting for ${name} (pid ${child})` : undefined
}
