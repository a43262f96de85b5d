/** Recognizes a start that repeats that of a running server, as deploy scripts do. */

import { createHash } from 'node:crypto'
import { relative, resolve } from 'node:path'
import { isSameFile } from '../common/directory.js'
import { PreforkdError } from '../common/errors.js'
import type { OptionName } from '../options/registry.js'
import type { ServeTarget } from '../options/serve-target.js'
import type { EnvFile } from '../parent/kids/spawn/env-files.js'
import type { StartIdentity } from '../parent/server/server-view.js'
import type { Configuration } from './configuration.js'
import type { FoundServer } from './ctl/discovery.js'

/** A blocked server must not delay every start for long. */
export const statusTimeoutMs = 3_000

/**
 * Equal for two starts with the same file, flags, `PREFORKD_*` variables and PORT. Of the file's
 * content only the name and the addresses count, and without a name also the app and the env files:
 * after any other edit, the running server needs a reload, not a twin.
 */
export function computeStartIdentity(
  configuration: Configuration,
  directory: string,
  flagEnvFiles: readonly EnvFile[] = [],
): StartIdentity {
  const { explicitOptions, options, origins, file, env, envFiles } = configuration
  const typedOptions = Object.entries(explicitOptions)
    .filter(([name]) => ['flag', 'environment'].includes(origins.get(name as OptionName) ?? ''))
    // The order of `localeCompare`, which other releases use. Its collator takes 25 ms to load.
    .sort(([one], [other]) => (one.toLowerCase() < other.toLowerCase() ? -1 : 1))
  const port = explicitOptions.env?.PORT ?? env.PORT
  const computeHash = (envPaths: readonly string[], serves?: ServeTarget): string => {
    const parts = [file, envPaths, typedOptions, port, options.name, serves, explicitOptions.listen]
    // The same directory may be reached through a symlink or not.
    const text = JSON.stringify(parts, (_, value) =>
      typeof value === 'string' && value.startsWith('/') ? relative(directory, value) : value,
    )
    return createHash('sha256').update(text).digest('hex')
  }
  const hash = computeHash(envFiles, options.serves)
  if (options.name === undefined) return { directory, hash }
  // An app on the command line is among `typedOptions`.
  const namedHash = computeHash(flagEnvFiles.map(({ name }) => resolve(directory, name)))
  return { directory, hash, namedHash }
}

/**
 * Returns a sentence about this user's server that was started in the same way, if one runs.
 * @throws SlowServerError if a server that may be the same does not respond
 */
export async function describeRunningInstance(
  name: string,
  start: StartIdentity,
): Promise<string | undefined> {
  const { assertNoSilentNamesake, findServers, isOwnProcess } = await import('./ctl/discovery.js')
  const namesakes = await findServers({ name }, statusTimeoutMs)
  for (const server of namesakes.responsiveServers.filter(isOwnProcess)) {
    const { pid, phase, failing } = server.report
    const isStopping = phase !== 'running' && phase !== 'parked' && phase !== 'new'
    if (isStopping || !(await isLastingCopy(server, start))) continue
    return `${name} (pid ${pid}${failing ? ', failing' : ''}); nothing was started: preforkd reload ${name} applies changes, and another --name starts a second copy`
  }
  assertNoSilentNamesake(namesakes)
  return undefined
}

/** Whether the server was started in this way, and is not in the `stopDelay` of a stop. */
async function isLastingCopy(
  { controlClient }: FoundServer,
  { directory, hash, namedHash }: StartIdentity,
) {
  try {
    const { start } = await controlClient.get<{ start?: StartIdentity }>('/configuration')
    return (
      start !== undefined &&
      (start.hash === hash || (namedHash !== undefined && start.namedHash === namedHash)) &&
      (start.directory === directory || isSameFile(start.directory, directory)) &&
      !(await controlClient.isStopping())
    )
  } catch (error) {
    const { SlowServerError } = await import('./ctl/client.js')
    if (error instanceof SlowServerError) throw error
    // It has just exited, or its release has no such route.
    if (error instanceof PreforkdError) return false
    throw error
  }
}
