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
import { parseFlags } from './flags.js'
import type { ServerFlags } from './server-flags.js'
import type { TypedCommand } from './typed-command.js'

/** A blocked server must not delay every start for long. */
export const statusTimeoutMs = 3_000

/** Any equal hash is a match. A server without a name has only the first. */
const hashNames = ['hash', 'namedHash', 'commandHash'] as const

/**
 * Equal for two starts with the same file, flags, `PREFORKD_*` variables and PORT. Of the file's
 * content only the name and the addresses count, and without a name also the app and the env files:
 * after any other edit, the running server needs a reload, not a twin.
 */
export function computeStartIdentity(
  configuration: Configuration,
  directory: string,
  flagEnvFiles: readonly EnvFile[] = [],
  command?: Pick<TypedCommand, 'precedingArgs' | 'words'>,
): StartIdentity {
  const { explicitOptions, options, origins, file, env, envFiles } = configuration
  const optionsFrom = (...sources: string[]) =>
    Object.entries(explicitOptions).filter(([name]) =>
      sources.includes(origins.get(name as OptionName) ?? ''),
    )
  const port = explicitOptions.env?.PORT ?? env.PORT
  const computeHash = (
    envPaths: readonly string[],
    typedOptions: ReturnType<typeof optionsFrom>,
    serves?: ServeTarget | readonly string[],
  ): string => {
    // Running servers have hashed this order. `localeCompare` takes 25 ms to load its collator.
    typedOptions.sort(([one], [other]) => (one.toLowerCase() < other.toLowerCase() ? -1 : 1))
    const parts = [file, envPaths, typedOptions, port, options.name, serves, explicitOptions.listen]
    // The same directory may be reached through a symlink or not.
    const text = JSON.stringify(parts, (_, value) =>
      typeof value === 'string' && value.startsWith('/') ? relative(directory, value) : value,
    )
    return createHash('sha256').update(text).digest('hex')
  }
  const toPaths = (files: readonly EnvFile[]) => files.map(({ name }) => resolve(directory, name))
  const typedOptions = optionsFrom('flag', 'environment')
  const hash = computeHash(envFiles, typedOptions, options.serves)
  if (options.name === undefined) return { directory, hash }
  // An app on the command line is among `typedOptions`.
  const namedHash = computeHash(toPaths(flagEnvFiles), typedOptions)
  if (command === undefined) return { directory, hash, namedHash }
  // Some flags of a script become our options, such as --env-file and --watch. They must not count.
  const ownFlags = parseFlags(command.precedingArgs) as ServerFlags
  const ownOptions = [...ownFlags.optionTexts, ...optionsFrom('environment')]
  const commandHash = computeHash(toPaths(ownFlags.envFiles), ownOptions, command.words)
  return { directory, hash, namedHash, commandHash }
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
async function isLastingCopy({ controlClient }: FoundServer, own: StartIdentity) {
  try {
    const { start } = await controlClient.get<{ start?: StartIdentity }>('/configuration')
    return (
      start !== undefined &&
      hashNames.some((name) => own[name] !== undefined && start[name] === own[name]) &&
      (start.directory === own.directory || isSameFile(start.directory, own.directory)) &&
      !(await controlClient.isStopping())
    )
  } catch (error) {
    const { SlowServerError } = await import('./ctl/client.js')
    if (error instanceof SlowServerError) throw error
    // It has just exited.
    if (error instanceof PreforkdError) return false
    throw error
  }
}
