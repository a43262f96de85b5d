/**
 * Decodes a kid's settings at startup, including those from an older parent whose files on disk
 * were upgraded.
 */

import { KidError } from '../common/errors.js'
import { type KidSettings, settingsVersion } from '../protocol/kid-settings.js'
import { environmentNames as names } from '../protocol/limits.js'

/** The settings, and what their form shows about the parent that wrote them. */
export interface DecodedKidSettings extends KidSettings {
  readonly rejectsAbandonedStatus?: true
}

/**
 * Decodes the settings from the environment. They are trusted, because a parent wrote them, but
 * that parent may be from an earlier release whose files were replaced while it was running.
 * @throws KidError if the parent is from a later release
 */
export function decodeKidSettings(text: string, env: NodeJS.ProcessEnv): DecodedKidSettings {
  const { version = 1, ...written } = JSON.parse(text)
  if (version > settingsVersion) {
    throw new KidError(
      'the files of preforkd were replaced by an earlier release: stop the server and start it again, or upgrade it (USR2)',
    )
  }
  const settings = 'serves' in written ? written : convertFirstReleaseSettings(written)
  return {
    ...legacyDefaults,
    given: inferLegacyExplicitOptions(settings),
    leaveTimeout: settings.stopTimeout,
    ...inferLegacyFds(settings, env),
    ...(settings.queueOrder === undefined && { rejectsAbandonedStatus: true }),
    ...settings,
  }
}

/** Sets the variables of the kid protocol that the first release does not pass. */
export function fillInKidVariables(env: NodeJS.ProcessEnv): void {
  env[names.features] ??= ''
  env[names.index] ??= `${Number(env[names.kid]) - 1}`
}

/**
 * Infers the fds of features, which earlier parents do not pass. They follow the status pipe in
 * this order.
 */
function inferLegacyFds(
  { accessLog, watch, cardFd, messages, tlsListeners }: Record<string, unknown>,
  env: NodeJS.ProcessEnv,
): object {
  let lastFd = Number(env[names.statusFd])
  const accessFd = accessLog === undefined ? undefined : ++lastFd
  const loadedFd = watch === undefined ? undefined : ++lastFd
  if (cardFd !== undefined) lastFd = Number(cardFd)
  const [messagesInFd, messagesOutFd] =
    messages === 'on'
      ? [names.messagesInFd, names.messagesOutFd].map((name) => Number(env[name]))
      : []
  const certificatesFd = tlsListeners && (messagesOutFd ?? lastFd) + 1
  return { accessFd, loadedFd, messagesInFd, messagesOutFd, certificatesFd }
}

/**
 * Infers `given` for earlier parents, which send only `keepAliveGiven`. The other limits count as
 * set.
 */
function inferLegacyExplicitOptions({ keepAliveGiven }: { keepAliveGiven?: unknown }): string[] {
  return [...requestTimeoutNames, ...(keepAliveGiven ? ['keepAliveTimeout'] : [])]
}

const requestTimeoutNames = ['headersTimeout', 'requestTimeout', 'sendTimeout']

/** Defaults for the settings that earlier parents do not send. */
const legacyDefaults = {
  preload: 'off',
  resetOnFailure: 'off',
  readyTimeout: 10_000,
  servesOneConnection: false,
  accessLogExclude: [],
  overload: 'graceful',
  maxKids: 1,
  hasClients: true,
  waitForWork: 'on',
  autoRestart: 'on',
  leakGuard: 'off',
  killChildren: 'off',
  // Such a parent has no table of sessions, so the kid only warns about them.
  sticky: 'auto',
  // Such a parent does not support the overload status lines.
  queueOrder: 'fifo',
  reportsWrites: false,
  knowsFailure: false,
} as const

/** The settings that the first release (November 2026) encoded differently. */
interface FirstReleaseKidSettings {
  readonly handler?: string
  readonly program?: string | readonly string[]
  readonly protocol: 'tcp' | 'http' | 'scgi'
  /** Undefined if connections have no PROXY header. */
  readonly trustedProxies?: readonly string[]
  readonly yields: boolean
}

/** Converts the first release's settings. Newer options get the values that match its behavior. */
function convertFirstReleaseSettings(settings: FirstReleaseKidSettings): Record<string, unknown> {
  const { handler, program = '', protocol, trustedProxies, yields, ...kept } = settings
  return {
    ...kept,
    serves:
      handler === undefined
        ? { kind: 'program', command: program }
        : { kind: 'handler', path: handler, protocol },
    sharesGroup: true,
    keepAliveGiven: true,
    renews: false,
    tlsListeners: undefined,
    waitReady: 'off',
    blocking: 'off',
    lateAfter: 5,
    shedAfter: undefined,
    slowAfter: undefined,
    stopTimeout: 30_000,
    drainGrace: undefined,
    maxParked: 0,
    skipGone: 'off',
    allowHalfOpen: 'off',
    tcpKeepAlive: undefined,
    proxyProtocol: trustedProxies === undefined ? 'off' : 'required',
    trustedProxies: trustedProxies ?? [],
    tlsClients: 'off',
    handshakeTimeout: 10_000,
    name: undefined,
    scheduling: yields ? 'batch' : 'normal',
    accessLog: undefined,
    accessLogFormat: 'combined',
    messages: 'off',
    watch: undefined,
  }
}
