/** Reads from /proc what the threads of a process are waiting for. Linux only. */

import { listThreads, openFilesOf, readOrEmpty } from './proc.js'

/**
 * The kernel function in which each thread sleeps, such as `ep_poll`, by thread id. It is '0' or
 * empty if the thread is running, or if the kernel does not reveal it.
 */
export function readWaitChannels(pid: number): Map<number, string> {
  return new Map(
    listThreads(pid).map((thread) => [thread, readOrEmpty(`/proc/${pid}/task/${thread}/wchan`)]),
  )
}

/** How many epoll instances of a process watch one of the sockets. */
export function countEpollWatchers(pid: number, inodes: readonly number[]): number {
  return openFilesOf(pid)
    .filter(([, target]) => target === 'anon_inode:[eventpoll]')
    .map(([fd]) => readOrEmpty(`/proc/${pid}/fdinfo/${fd}`))
    .filter((info) => inodes.some((inode) => info.includes(` ino:${inode.toString(16)} `))).length
}
