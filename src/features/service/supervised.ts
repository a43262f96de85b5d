/** A server's side of the link to the multi-server supervisor that started it. */

/** The environment variable that marks a supervised server. Its value is the server's name. */
export const supervisedVariable = 'PREFORKD_SUPERVISED'

/**
 * Returns a function that reports the server as up. Calls `onOrphaned` when the supervisor exits or
 * disconnects. Does nothing for a standalone server. Deletes the variable, so that kids do not
 * inherit it.
 */
export function connectToSupervisor(env: NodeJS.ProcessEnv, onOrphaned: () => void): () => void {
  const isSupervised = env[supervisedVariable] !== undefined
  delete env[supervisedVariable]
  if (!isSupervised || process.send === undefined) return () => {}
  if (process.connected) process.once('disconnect', onOrphaned)
  else onOrphaned()
  return () => void (process.connected && process.send?.('ready'))
}
