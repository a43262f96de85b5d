/** The addresses and flags of the kids' debuggers, for the `inspectKids` option. */

import type { Options } from '../../options/registry.js'
import type { DebuggerAddress } from './options.js'

const maxPort = 65_535

/**
 * The debugger address for the kid with this index; undefined without `inspectKids`, or if the port
 * would be too high.
 */
export function debuggerAddress(
  { inspectKids }: Options,
  index: number,
): DebuggerAddress | undefined {
  if (inspectKids === undefined) return undefined
  const port = inspectKids.port + index
  // SIGTTIN may add a kid for which no port is left. That kid starts without a debugger.
  return port > maxPort ? undefined : { host: inspectKids.host, port }
}

/** Returns a startup warning if other machines can reach the debuggers. */
export function debuggerWarning({ inspectKids }: Options): string | undefined {
  if (inspectKids === undefined) return undefined
  const { host, port } = inspectKids
  if (/^(127\.[\d.]+|localhost|\[::1\])$/.test(host)) return undefined
  return `inspectKids opens debuggers on ${host}:${port} and the ports after it: anyone who can connect to them can run code in your kids`
}

/**
 * Silences Node's own inspector messages, which would be logged as warnings. The kid reports its
 * debugger's address itself.
 */
export function debuggerFlags({ host, port }: DebuggerAddress): string[] {
  return [`--inspect=${host}:${port}`, '--inspect-publish-uid=http']
}
