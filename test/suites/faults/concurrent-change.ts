/**
 * The reload or upgrade that some columns run during a row's fault. It starts with the first
 * client, and must eventually succeed.
 */

import type { Server } from './server.js'

export const concurrentChanges = {
  reload: {
    signal: 'SIGHUP',
    successLog: /^reloaded: /,
    failureLog: /^(no reload|reload failed): /,
  },
  upgrade: {
    signal: 'SIGUSR2',
    successLog: /^upgrade: the new parent is up/,
    failureLog: /^upgrade failed: /,
  },
} as const

/**
 * For rows that need no start to time out. The new parent of an upgrade is held back until the row
 * is over, which takes long on a busy machine.
 */
export const slowStartOptions = { readyTimeout: '10m' } as const

export type ConcurrentChange = keyof typeof concurrentChanges

/**
 * Waits for the reload or upgrade to end. If the fault made it fail, retries it, which must now
 * succeed.
 */
export async function waitForChange(server: Server, change: ConcurrentChange): Promise<void> {
  const { signal, successLog, failureLog } = concurrentChanges[change]
  const outcomePattern = new RegExp(`${successLog.source}|${failureLog.source}`)
  if (successLog.test((await server.logged(outcomePattern)).msg)) return
  server.signal(signal)
  await server.logged(successLog)
}
