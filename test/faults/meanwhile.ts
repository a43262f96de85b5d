/**
 * The reload or upgrade that some columns run during a row's fault. It starts with the first
 * client, and must eventually succeed.
 */

import type { Server } from './server.js'

export const changes = {
  reload: { signal: 'SIGHUP', good: /^reloaded: /, bad: /^(no reload|reload failed): / },
  upgrade: { signal: 'SIGUSR2', good: /^upgrade: the new parent is up/, bad: /^upgrade failed: / },
} as const

export type Change = keyof typeof changes

/**
 * Waits for the reload or upgrade to end. If the fault made it fail, retries it, which must now
 * succeed.
 */
export async function complete(server: Server, change: Change): Promise<void> {
  const { signal, good, bad } = changes[change]
  const either = new RegExp(`${good.source}|${bad.source}`)
  if (good.test((await server.logged(either)).msg)) return
  server.signal(signal)
  await server.logged(good)
}
