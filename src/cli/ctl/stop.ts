/**
 * `preforkd stop`. A server responds while its hooks still run and it holds its pid file, so the
 * command also waits for its process.
 */

import type { DrainReport } from '../../features/admin/report/drain-cuts.js'
import { isInOtherPidNamespace } from '../../system/processes/pid-namespace.js'
import { findListenerPid } from '../../system/sockets/connect-unix.js'
import { waitForProcessExit } from '../system/process-exit.js'
import { type ControlClient, ignoreExitedServer, RequestRefusedError } from './client.js'

/** Hooks get 5 s. The new parent of a canceled upgrade may need its whole `stopTimeout`. */
const exitTimeoutMs = 120_000

/**
 * Resolves to the response to `route`.
 * @throws NoServerError, RequestRefusedError
 */
export async function stopAndWaitForExit(
  client: ControlClient,
  route: string,
): Promise<Partial<DrainReport>> {
  const pid = await findPidToWaitFor(client)
  const response = await client.post<Partial<DrainReport>>(route, true)
  if (pid !== undefined && !(await waitForProcessExit(pid, exitTimeoutMs)))
    throw new RequestRefusedError(`the server has stopped, but its process ${pid} does not exit`)
  // The upgrade may have completed just before the request arrived.
  if (client.newParent) await stopAndWaitForExit(client.newParent, route).catch(ignoreExitedServer)
  return response
}

async function findPidToWaitFor(client: ControlClient): Promise<number | undefined> {
  try {
    // Without `start`, the server is embedded in a program, which may keep running.
    const { start } = await client.get<{ start?: object }>('/configuration')
    const peerPid = start && findListenerPid(client.path)
    if (peerPid === undefined || isInOtherPidNamespace(peerPid)) return undefined
    // After an upgrade, `peerPid` of a fixed control socket is still that of the first parent.
    const { pid } = await client.getStatus()
    // The exit of process 1 would kill this command too.
    return pid > 1 ? pid : undefined
  } catch (error) {
    // An older release has no such route.
    if (error instanceof RequestRefusedError) return undefined
    throw error
  }
}
