/** In which system call a process waits, and for what. Asked of kids that hang outside JavaScript. Only on Linux, and where the kernel lets the parent look. */

import { readlinkSync } from 'node:fs'
import { readOrEmpty } from '../../../system/processes/proc.js'

/** Calls that take a descriptor first, by what they do to its file. Their numbers depend on the processor. */
const onFiles: Readonly<Record<string, Readonly<Record<string, readonly number[]>>>> = {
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

/** What the main thread waits for, in words that follow "it was"; undefined if it runs, or if nobody tells. */
export function callOf(pid: number): string | undefined {
  const [number = '', first = ''] = readOrEmpty(`/proc/${pid}/syscall`).trim().split(' ')
  if (!/^\d+$/.test(number)) return undefined
  const calls = Object.entries(onFiles[process.arch] ?? {})
  const [doing] = calls.find(([, numbers]) => numbers.includes(Number(number))) ?? []
  const file = doing && fileOf(pid, Number(first))
  if (file !== undefined) return `${doing} ${file}`
  // Whoever waits for a program does so by other calls, and in several steps.
  const child = readOrEmpty(`/proc/${pid}/task/${pid}/children`).trim().split(' ').at(-1)
  const name = child && readOrEmpty(`/proc/${child}/comm`).trim()
  return name ? `possibly waiting for ${name} (pid ${child})` : undefined
}

function fileOf(pid: number, fd: number): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/fd/${fd}`)
  } catch {
    return undefined
  }
}
