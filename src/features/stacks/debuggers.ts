/** Where the debuggers of kids listen, with `inspectKids`. */

import type { Options } from '../../options/registry.js'
import type { DebuggerPlace } from './options.js'

/** The largest port. */
const lastPort = 65_535

/** Where the debugger of the kid with this index listens; undefined without `inspectKids`, or if no port is left. */
export function debuggerOf({ inspectKids }: Options, index: number): DebuggerPlace | undefined {
  if (inspectKids === undefined) return undefined
  const port = inspectKids.port + index
  // TTIN may add a kid for which no port is left. It starts without a debugger.
  return port > lastPort ? undefined : { host: inspectKids.host, port }
}

/** A warning for the start if other machines can reach the debuggers. */
export function debuggerWarning({ inspectKids }: Options): string | undefined {
  if (inspectKids === undefined) return undefined
  const { host, port } = inspectKids
  if (/^(127\.[\d.]+|localhost|\[::1\])$/.test(host)) return undefined
  return `inspectKids opens debuggers on ${host}:${port} and the ports after it: anyone who can connect to them can run code in your kids`
}

/** The kid itself reports where its debugger listens. The messages of Node.js would be warnings in the log. */
export function debuggerFlags({ host, port }: DebuggerPlace): string[] {
  return [`--inspect=${host}:${port}`, '--inspect-publish-uid=http']
}
