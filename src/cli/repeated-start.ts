/** Recognizes a start that repeats that of a running server, as deploy scripts do. */

import { createHash } from 'node:crypto'
import { relative } from 'node:path'
import { isSameFile } from '../common/directory.js'
import { PreforkdError } from '../common/errors.js'
import type { OptionName } from '../options/registry.js'
import type { StartIdentity } from '../parent/server/server-view.js'
import type { Configuration } from './configuration.js'
import type { FoundServer } from './ctl/discovery.js'

/** A blocked server must not delay every start for long. */
const statusTimeoutMs = 3_000

/**
 * Equal for two starts with the same file, flags, `PREFORKD_*` variables and PORT. Of the file's
 * content only the name, the app and the addresses count: after any other edit, the running server
 * needs a reload, not a twin.
 */
export function computeStartIdentity(
  configuration: Configuration,
  directory: string,
): StartIdentity {
  const { explicitOptions, options, origins, file, env, envFiles } = configuration
  const typedOptions = Object.entries(explicitOptions)
    .filter(([name]) => ['flag', 'environment'].includes(origins.get(name as OptionName) ?? ''))
    // The order of `localeCompare`, which other releases use. Its collator takes 25 ms to load.
    .sort(([one], [other]) => (one.toLowerCase() < other.toLowerCase() ? -1 : 1))
  const port = explicitOptions.env?.PORT ?? env.PORT
  const parts = [
    file,
    envFiles,
    typedOptions,
    port,
    options.name,
    options.serves,
    explicitOptions.listen,
  ]
  // The same directory may be reached through a symlink or not.
  const text = JSON.stringify(parts, (_, value) =>
    typeof value === 'string' && value.startsWith('/') ? relative(directory, value) : value,
  )
  return { directory, hash: createHash('sha256').update(text).digest('hex') }
}

/** Returns a sentence about this user's server that was started in the same way, if one runs. */
export async function describeRunningInstance(
  name: string,
  start: StartIdentity,
): Promise<string | undefined> {
  const { findServers, isOwnProcess } = await import('./ctl/discovery.js')
  const { responsiveServers } = await findServers({ name }, statusTimeoutMs)
  for (const server of responsiveServers.filter(isOwnProcess)) {
    const { pid, phase, failing } = server.report
    const isStopping = phase !== 'running' && phase !== 'parked' && phase !== 'new'
    if (isStopping || !(await isLastingCopy(server, start))) continue
    const [label, selector] = name === '' ? ['this server', `--pid ${pid}`] : [name, name]
    return `${label} (pid ${pid}${failing ? ', failing' : ''}); nothing was started: preforkd reload ${selector} applies changes, and another --name starts a second copy`
  }
  return undefined
}

/** Whether the server was started in this way, and is not in the `stopDelay` of a stop. */
async function isLastingCopy({ controlClient }: FoundServer, { directory, hash }: StartIdentity) {
  try {
    const { start } = await controlClient.get<{ start?: StartIdentity }>('/configuration')
    return (
      start?.hash === hash &&
      (start.directory === directory || isSameFile(start.directory, directory)) &&
      !(await controlClient.isStopping())
    )
  } catch (error) {
    // It has just exited, or its release has no such route.
    if (error instanceof PreforkdError) return false
    throw error
  }
}
