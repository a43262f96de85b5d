/** Builds a kid's environment: a filtered copy of the parent's, plus the protocol variables. */

import { symlinkedWorkingDirectory } from '../../../common/directory.js'
import type { Options } from '../../../options/registry.js'
import { usesBuiltinKid } from '../../../options/serve-target.js'
import { encodeKidSettings, kidSettingsEnvName } from '../../../protocol/kid-settings.js'
import { environmentNames as names } from '../../../protocol/limits.js'
import { identityOf, type UserIdentity } from '../../../system/processes/identity.js'
import type { KidResource, ParentToKidFd } from './kid-resource.js'
import { buildKidSettings } from './kid-settings.js'
import type { KidSpec } from './kid-spec.js'
import { pinNodeOptions } from './node-arguments.js'
import { kidWorkingDirectory, type Release } from './release.js'
import { hasSocketPlaceholder } from './server-command.js'

/** Variables that any version of the configuration file has set in `process.env`. */
const pinnedVariableNames = new Set<string>()

/**
 * Pins these variables: kids get the values from when their generation began. The values belong to
 * a release, so those of a rejected release must not reach the kids of the serving one.
 */
export function pinVariables(names: Iterable<string>): void {
  for (const name of names) pinnedVariableNames.add(name)
}

/** The parent's current environment, with the release's values for the pinned variables. */
function parentEnvironment(release: Release): NodeJS.ProcessEnv {
  const env = { ...process.env }
  for (const name of pinnedVariableNames) {
    if (name in release.env) env[name] = release.env[name]
    else delete env[name]
  }
  if (release.cwd !== undefined && env.PWD === symlinkedWorkingDirectory()) env.PWD = release.cwd
  if (release.chdir !== undefined) env.PWD = release.chdir
  return env
}

/**
 * Builds a kid's complete environment. `identity` is the kid's user; undefined if it is the
 * parent's.
 */
export function buildKidEnvironment(
  spec: KidSpec,
  parts: readonly KidResource[],
  toKidFd: ParentToKidFd,
  identity: UserIdentity | undefined,
): NodeJS.ProcessEnv {
  const { options, release } = spec
  const env: NodeJS.ProcessEnv = {
    ...release.envFileVariables,
    ...inheritedEnvironment(parentEnvironment(release), identity),
  }
  for (const part of parts) Object.assign(env, part.env?.(toKidFd))
  for (const [name, value] of Object.entries(options.env)) {
    // An empty string removes an inherited variable. If there is none, it is passed on as is.
    if (value === '' && name in env) delete env[name]
    else env[name] = value
  }
  if (env.NODE_OPTIONS !== undefined) {
    env.NODE_OPTIONS = pinNodeOptions(
      env.NODE_OPTIONS,
      kidWorkingDirectory(release),
      release.pinnedPaths.pinPath,
    )
  }
  return { ...env, ...kidVariables(spec, parts, toKidFd) }
}

/** The variables for a kid's identity, its inherited descriptors and its settings. */
export function kidVariables(
  spec: KidSpec,
  parts: readonly KidResource[],
  toKidFd: ParentToKidFd,
): Record<string, string> {
  const { listeners, identifiers } = spec
  const { serves } = spec.release
  const env: Record<string, string> = {}
  env[names.kid] = String(identifiers.number)
  env[names.index] = String(identifiers.index)
  env[names.generation] = String(identifiers.generation)
  // Omit LISTEN_FDS if the command already names a listener: gunicorn, for example, would open it
  // twice.
  if (serves.kind !== 'server' || !hasSocketPlaceholder(serves.command)) {
    env[names.listenFds] = String(listeners.length)
    env[names.listenFdNames] = listeners.map(({ name }) => name.replaceAll(':', ';')).join(':')
  }
  if (usesBuiltinKid(serves)) {
    const settings: Record<string, unknown> = { ...buildKidSettings(spec, serves) }
    for (const { fds = {}, settings: more } of parts) {
      for (const [name, fd] of Object.entries(fds)) settings[name] = toKidFd(fd)
      Object.assign(settings, more?.(toKidFd))
    }
    env[kidSettingsEnvName] = encodeKidSettings(settings)
  }
  return env
}

/** Variables that kids do not inherit. `others`: only if they run as another user. */
// biome-ignore format: one row a line
const withheldVariables: readonly { readonly name: RegExp; readonly withheldFrom: 'all' | 'others' }[] = [
  // The parent's own sockets from systemd, upstart or Server::Starter. A kid has other fd numbers.
  { name: /^LISTEN_(FD|PID)/, withheldFrom: 'all' },
  { name: /^UPSTART_FDS$/, withheldFrom: 'all' },
  { name: /^SERVER_STARTER_PORT$/, withheldFrom: 'all' },
  // A kid must not notify the service manager on behalf of the server.
  { name: /^NOTIFY_SOCKET$/, withheldFrom: 'all' },
  { name: /^WATCHDOG_(USEC|PID)$/, withheldFrom: 'all' },
  // If Node.js forked the parent, these refer to an IPC channel that kids do not have.
  { name: /^NODE_CHANNEL_/, withheldFrom: 'all' },
  { name: /^NODE_UNIQUE_ID$/, withheldFrom: 'all' },
  // Set if this parent was itself started by a handler of another preforkd.
  { name: new RegExp(`^${kidSettingsEnvName}$`), withheldFrom: 'all' },
  // Code that root preloads into its own programs, often from paths that other users cannot read.
  { name: /^NODE_OPTIONS$/, withheldFrom: 'others' },
  { name: /^LD_/, withheldFrom: 'others' },
  // Root's session: agents, buses and directories that kids must not use, and the name of the sudo
  // user.
  { name: /^(SSH|SUDO|XDG|DBUS)_/, withheldFrom: 'others' },
]

/** Names what an app would get under `node`, but not with `user`. Values may be secret. */
export function withheldVariablesWarning(options: Options): string | undefined {
  if (identityOf(options)?.differsFromParent !== true) return undefined
  const isWithheld = (name: string) =>
    withheldVariables.some((row) => row.withheldFrom === 'others' && row.name.test(name))
  const withheld = Object.keys(process.env).filter(
    (name) => isWithheld(name) && !(name in options.env),
  )
  if (withheld.length === 0) return undefined
  return `kids run as another user, and do not get ${withheld.sort().join(', ')}: if they need one, set it in env`
}

/**
 * The part of the parent's environment that kids inherit. They get less if they run as another
 * user.
 */
function inheritedEnvironment(
  parentEnv: NodeJS.ProcessEnv,
  identity: UserIdentity | undefined,
): NodeJS.ProcessEnv {
  const isOtherUser = identity?.differsFromParent === true
  const rows = withheldVariables.filter(({ withheldFrom }) => isOtherUser || withheldFrom === 'all')
  const inheritedEntries = Object.entries(parentEnv).filter(
    ([name]) => !rows.some((row) => row.name.test(name)),
  )
  const env = Object.fromEntries(inheritedEntries)
  if (identity === undefined || !isOtherUser) return env
  const { name, homeDirectory, shell } = identity
  return { ...env, HOME: homeDirectory, USER: name, LOGNAME: name, SHELL: shell }
}
