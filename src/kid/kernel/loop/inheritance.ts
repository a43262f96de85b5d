/** What a kid has inherited from the parent: descriptors and environment. Read once, before anything else. */

import { InternalError } from '../../../errors.js'
import { type KidSettings, kidSettingsName, launcherPid } from '../../../protocol/kid-settings.js'
import { environmentNames as names, PROTOCOL_VERSION } from '../../../protocol/limits.js'
import { decodeKidSettings } from '../../../protocol/read-kid-settings.js'
import { setCloseOnExec } from '../../../system/descriptors.js'
import { describeDescriptor } from '../../../system/sockets/socket-name.js'

/** The first inherited listener has this descriptor, as LISTEN_FDS says. */
const usualFirstListener = 3

export type Inheritance = Readonly<ReturnType<typeof takeInheritance>>

/**
 * Reads what the parent has left for the kid. Afterwards, programs that the handler starts inherit neither the descriptors
 * nor the variables. Throws InternalError if something is missing, because only the parent starts this program.
 */
export function takeInheritance(env: NodeJS.ProcessEnv) {
  const version = take(env, names.protocol)
  if (version !== PROTOCOL_VERSION) {
    throw new InternalError(
      `this kid uses protocol version ${PROTOCOL_VERSION}, but its parent uses ${version}`,
    )
  }
  const count = Number(take(env, names.listenFds))
  const listenerNames = take(env, names.listenFdNames).split(':')
  const settings = decodeKidSettings(take(env, kidSettingsName), env)
  const { firstListenerFd: firstListener = usualFirstListener } = settings
  const number = Number(take(env, names.kid))
  const statusFd = Number(take(env, names.statusFd))
  // For kids in other languages.
  for (const name of [names.messagesInFd, names.messagesOutFd]) delete env[name]
  const features = new Set(take(env, names.features, '').split(' '))
  const inheritance = {
    number,
    index: Number(take(env, names.index, `${number - 1}`)),
    generation: Number(take(env, names.generation)),
    commandFd: Number(take(env, names.commandFd)),
    statusFd,
    /** The further lines of the protocol that the parent understands. */
    features,
    /** By number. A program that listens itself has only those that it has asked for. */
    listeners: Array.from({ length: count }, (_, number) => ({
      number,
      // An address has colons, which separate names here. So the parent has written semicolons.
      name: listenerNames[number]?.replaceAll(';', ':') ?? '',
      fd: firstListener + number,
      address: describeDescriptor(firstListener + number),
    })),
    settings,
    /**
     * Whether the kid takes as many connections as it has descriptors for, and its slots only say when others come first. So it
     * is with programs that listen by themselves, because alone they have no other limit.
     */
    stretches: features.has('more') && hasNoLimit(settings),
  }
  delete env[launcherPid]
  for (const { fd } of inheritance.listeners) setCloseOnExec(fd)
  setCloseOnExec(inheritance.commandFd)
  setCloseOnExec(statusFd)
  return inheritance
}

/** Whoever closes connections in an overload has meant the slots as a limit, too. */
function hasNoLimit({ serves, given, overload }: KidSettings): boolean {
  return serves.kind === 'app' && !given.includes('slots') && overload === 'graceful'
}

/** `otherwise`: what counts if the parent is of a release that did not know the variable. */
function take(env: NodeJS.ProcessEnv, name: string, otherwise?: string): string {
  const value = env[name] ?? otherwise
  if (value === undefined) {
    throw new InternalError(`${name} is not set: kids must be started by preforkd, not by hand`)
  }
  delete env[name]
  return value
}
