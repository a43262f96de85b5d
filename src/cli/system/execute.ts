/**
 * execve(2): replaces this process with another program, which keeps the pid and the inherited
 * descriptors. Linux only.
 */

import { readFileSync } from 'node:fs'
import { binding } from '../../system/binding.js'
import { openFilesOf } from '../../system/processes/proc.js'

/** An open file descriptor and its link target in /proc/self/fd. */
export type Opened = readonly [fd: number, target: string]

/**
 * Determines which descriptors this process inherited. FD_CLOEXEC is no clue, because Node.js sets
 * it on them too. `watched` holds the descriptors that the event loop polls. Regular files count as
 * inherited, because one may hold a lock.
 */
export function inheritedOf(opened: readonly Opened[], watched: ReadonlySet<number>): number[] {
  const ends = new Map<string, number>()
  for (const [fd, target] of opened) if (fd > 2) ends.set(target, (ends.get(target) ?? 0) + 1)
  return opened.flatMap(([fd, target]) => {
    const isOwn =
      watched.has(fd) ||
      /^(anon_inode:|\/dev\/null$)/.test(target) ||
      // A pipe with both ends open in this process is internal to it.
      (target.startsWith('pipe:') && ends.get(target) === 2)
    return fd <= 2 || !isOwn ? [fd] : []
  })
}

function watchedNow(opened: readonly Opened[]): Set<number> {
  const loops = opened.filter(([, target]) => target === 'anon_inode:[eventpoll]')
  const lines = loops.flatMap(([fd]) => [
    ...readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8').matchAll(/^tfd:\s*(\d+)/gm),
  ])
  return new Set(lines.map(([, fd]) => Number(fd)))
}

/**
 * Recovers the IPC variables, which Node.js deletes from `process.env` after it opens the channel.
 */
function channel(): Record<string, string> {
  if (!process.connected) return {}
  const started = readFileSync('/proc/self/environ', 'utf8').split('\0')
  const ofChannel = started.filter((line) => /^NODE_(CHANNEL_\w+|UNIQUE_ID)=/.test(line))
  return Object.fromEntries(ofChannel.map((line) => line.split('=', 2) as [string, string]))
}

const ended = (texts: readonly string[]) => Buffer.from(texts.map((text) => `${text}\0`).join(''))

/** Returns only on failure, with nothing changed. @throws SystemError, or a Node.js error */
export function execute(program: string, words: readonly string[], env: NodeJS.ProcessEnv): void {
  const opened = openFilesOf('self')
  const ofChannel = channel()
  const kept = inheritedOf(opened, watchedNow(opened))
  if (ofChannel.NODE_CHANNEL_FD !== undefined) kept.push(Number(ofChannel.NODE_CHANNEL_FD))
  const variables = Object.entries({ ...env, ...ofChannel }).map(
    ([name, value]) => `${name}=${value}`,
  )
  for (const fd of kept) binding.keepOnExec(fd)
  binding.execute(ended([program]), ended(words), ended(variables))
  for (const fd of kept) binding.setCloseOnExec(fd)
}
