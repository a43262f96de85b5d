/** What a server does while a row harms it, in some columns: it begins with the first client, and must have succeeded in the end. */

import type { Server } from './server.js'

export const changes = {
  reload: { signal: 'SIGHUP', good: /^reloaded: /, bad: /^(no reload|reload failed): / },
  upgrade: { signal: 'SIGUSR2', good: /^upgrade: the new parent is up/, bad: /^upgrade failed: / },
} as const

export type Change = keyof typeof changes

/** Settles when the change has ended that was begun. One that the fault has prevented is made again: nothing is in its way now. */
export async function complete(server: Server, change: Change): Promise<void> {
  const { signal, good, bad } = changes[change]
  const either = new RegExp(`${good.source}|${bad.source}`)
  if (good.test((await server.logged(either)).msg)) return
  server.signal(signal)
  await server.logged(good)
}
