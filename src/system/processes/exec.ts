/**
 * execve(2): replaces this process with another program, which keeps the pid and the inherited
 * descriptors. Linux only.
 */

import { readFileSync } from 'node:fs'
import { binding } from '../binding.js'
import { openFilesOf } from './proc.js'

/** An open file descriptor and its link target in /proc/self/fd. */
type OpenFd = readonly [fd: number, target: string]

/**
 * Determines which descriptors this process inherited. FD_CLOEXEC is no clue, because Node.js sets
 * it on them too. `watchedFds` holds those that the event loop polls. Regular files count as
 * inherited, because one may hold a lock.
 */
function findInheritedFds(openFds: readonly OpenFd[], watchedFds: ReadonlySet<number>): number[] {
  const countByTarget = new Map<string, number>()
  for (const [fd, target] of openFds)
    if (fd > 2) countByTarget.set(target, (countByTarget.get(target) ?? 0) + 1)
  return openFds.flatMap(([fd, target]) => {
    const isOwn =
      watchedFds.has(fd) ||
      /^(anon_inode:|\/dev\/null$)/.test(target) ||
      // A pipe with both ends open in this process is internal to it.
      (target.startsWith('pipe:') && countByTarget.get(target) === 2)
    return fd <= 2 || !isOwn ? [fd] : []
  })
}

function readEpollFds(openFds: readonly OpenFd[]): Set<number> {
  const epollFds = openFds.filter(([, target]) => target === 'anon_inode:[eventpoll]')
  const lines = epollFds.flatMap(([fd]) => [
    ...readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8').matchAll(/^tfd:\s*(\d+)/gm),
  ])
  return new Set(lines.map(([, fd]) => Number(fd)))
}

/**
 * Recovers the IPC variables, which Node.js deletes from `process.env` after it opens the channel.
 */
function readIpcVariables(): Record<string, string> {
  if (!process.connected) return {}
  const initialEnviron = readFileSync('/proc/self/environ', 'utf8').split('\0')
  const ipcVariables = initialEnviron.filter((line) => /^NODE_(CHANNEL_\w+|UNIQUE_ID)=/.test(line))
  return Object.fromEntries(ipcVariables.map((line) => line.split('=', 2) as [string, string]))
}

const joinNulTerminated = (texts: readonly string[]) =>
  Buffer.from(texts.map((text) => `${text}\0`).join(''))

/**
 * Returns only on failure, with nothing changed.
 * @throws SystemError, or a Node.js error
 */
export function replaceProcessImage(
  program: string,
  argv: readonly string[],
  env: NodeJS.ProcessEnv,
): void {
  const openFds = openFilesOf('self')
  const ipcVariables = readIpcVariables()
  const keptFds = findInheritedFds(openFds, readEpollFds(openFds))
  if (ipcVariables.NODE_CHANNEL_FD !== undefined) keptFds.push(Number(ipcVariables.NODE_CHANNEL_FD))
  const variables = Object.entries({ ...env, ...ipcVariables }).map(
    ([name, value]) => `${name}=${value}`,
  )
  for (const fd of keptFds) binding.keepOnExec(fd)
  binding.execute(
    joinNulTerminated([program]),
    joinNulTerminated(argv),
    joinNulTerminated(variables),
  )
  for (const fd of keptFds) binding.setCloseOnExec(fd)
}
