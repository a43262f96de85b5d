/**
 * Keeps commands from asking a server of an earlier release for something that it would ignore or
 * misunderstand.
 */

import { type ControlClient, RequestRefusedError } from '../client.js'
import { type FoundServer, supervisorPid } from '../discovery.js'
import type { StatusResponse } from '../status-response.js'

/**
 * Such a server would deploy to every kid at once. `status` is undefined if the server could not
 * report it.
 * @throws RequestRefusedError
 */
export function assertCanarySupport(
  control: ControlClient,
  status: StatusResponse | undefined,
): void {
  if (status?.raw.canary !== undefined) return
  throw new RequestRefusedError(
    `the server at ${control.path} runs a preforkd version without canary support`,
  )
}

/**
 * Such a server would reject the variables as too large a body. It also lacks /configuration, and
 * the error for that names the cause.
 * @throws NoServerError, RequestRefusedError
 */
export async function assertEnvironmentSupport(control: ControlClient): Promise<void> {
  await control.get('/configuration')
}

/**
 * The server's Node.js executable; undefined if the server is too old to report it. Such a server
 * would ignore `--update-env` in an upgrade.
 * @throws NoServerError, RequestRefusedError
 */
export async function fetchNodeForUpgrade(
  control: ControlClient,
  updatesEnvironment: boolean,
): Promise<string | undefined> {
  const { node } = await control.get<{ node?: string }>('/configuration').catch((error) => {
    if (!(error instanceof RequestRefusedError)) throw error
    return { node: undefined }
  })
  if (node !== undefined || !updatesEnvironment) return node
  throw new RequestRefusedError(
    `the server at ${control.path} runs a preforkd version without upgrade --update-env: upgrade it without the flag first`,
  )
}

/** Up to 0.10.0, a supervised server refuses an upgrade with advice that keeps its old version. */
export function rethrowWithoutReloadAdvice(error: unknown): never {
  if (error instanceof RequestRefusedError)
    error.message = error.message
      .replace('use preforkd reload, or stop', 'stop')
      .replace('reload with HUP', 'stop the server and start it again')
  throw error
}

/** A key that the servers of one list share, if its supervisor is too old to have a socket. */
export function findLegacyServerGroup({ report, directory }: FoundServer): string | undefined {
  const supervisor = supervisorPid(report.pid)
  return supervisor === undefined ? undefined : `${directory.uid} ${supervisor}`
}
