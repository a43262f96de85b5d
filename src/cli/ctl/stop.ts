/**
 * `preforkd stop`. A server responds while its hooks still run and it holds its pid file, so the
 * command also waits for its process.
 */

import type { DrainReport } from '../../features/admin/report/drain-cuts.js'
import { handoverVariable } from '../../features/operations/service/system/handover-variable.js'
import { isInOtherPidNamespace } from '../../system/processes/pid-namespace.js'
import { readInitialVariable } from '../../system/processes/process-info.js'
import { readProcessStat } from '../../system/processes/stat.js'
import { findListenerPid } from '../../system/sockets/connect-unix.js'
import { daemonVariable } from '../daemon/reports.js'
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
    return mayEndContainer(pid) ? undefined : pid
  } catch (error) {
    // A server that cannot report its status may still stop.
    if (error instanceof RequestRefusedError) return undefined
    throw error
  }
}

/** A container ends with its main command, and that would kill this command too. */
function mayEndContainer(pid: number): boolean {
  if (pid <= 1) return true
  // Process 1 adopts such a parent, but does not wait for it.
  if ([daemonVariable, handoverVariable].some((name) => readInitialVariable(pid, name)))
    return false
  return descendsFromInit(pid) && !descendsFromInit(process.pid)
}

/** False after `docker exec`: a parent outside the pid namespace has the pid 0. */
function descendsFromInit(pid: number): boolean {
  return pid > 1 ? descendsFromInit(readProcessStat(pid)?.parent ?? 0) : pid === 1
}
