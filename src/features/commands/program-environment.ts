/**
 * The UCSPI environment variables that describe a connection to a program. Used by `program.ts`.
 */

import { printableSocketPath, unmapIPv4 } from '../../system/sockets/client-name.js'
import type { ConnectionEnds } from '../../system/sockets/connection-ends.js'

/**
 * Variables that a program must not inherit: stale connection details, and those that the parent
 * sets for the kid.
 */
const privateVariables = /^(PREFORKD_|LISTEN_|PROTO$|(TCP6?|UNIX)(LOCAL|REMOTE))/

/** The kid's own environment without those variables, shared by all its programs. */
export function commonEnvironment(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(env).filter(([name]) => !privateVariables.test(name)))
}

/**
 * For TCP, the variables of tcpserver and s6 (UCSPI-TCP); for Unix sockets, those of ucspi-unix.
 */
export function connectionEnvironment(ends: ConnectionEnds): Record<string, string> {
  const { local, remote, credentials } = ends
  if (local.family !== 'unix') {
    return {
      PROTO: 'TCP',
      TCPLOCALIP: unmapIPv4(local.host),
      TCPLOCALPORT: String(local.port),
      TCPREMOTEIP: unmapIPv4(remote.host),
      TCPREMOTEPORT: String(remote.port),
    }
  }
  const env: Record<string, string> = {
    PROTO: 'UNIX',
    UNIXLOCALPATH: printableSocketPath(local.path),
  }
  // Few clients bind their own end to a path.
  if (remote.path !== '') env.UNIXREMOTEPATH = printableSocketPath(remote.path)
  if (credentials !== undefined) {
    const { pid, uid, gid } = credentials
    if (pid !== 0) env.UNIXREMOTEPID = String(pid)
    env.UNIXREMOTEEUID = String(uid)
    env.UNIXREMOTEEGID = String(gid)
  }
  return env
}
