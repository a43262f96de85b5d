/** A server's side of the link to the multi-server supervisor that started it. */

/** The environment variable that marks a supervised server. Its value is the server's name. */
export const supervisedName = 'PREFORKD_SUPERVISED'

/**
 * Returns a function that reports the server as up. Calls `onOrphaned` when the supervisor exits or
 * disconnects. Does nothing for a standalone server. Deletes the variable, so that kids do not
 * inherit it.
 */
export function beSupervised(env: NodeJS.ProcessEnv, orphaned: () => void): () => void {
  const isSupervised = env[supervisedName] !== undefined
  delete env[supervisedName]
  if (!isSupervised || process.send === undefined) return () => {}
  if (process.connected) process.once('disconnect', orphaned)
  else orphaned()
  return () => void (process.connected && process.send?.('ready'))
}
