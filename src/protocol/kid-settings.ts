/** What the parent tells preforkd's own kids beyond the public protocol. Written at spawn, read once when the kid starts. */

import type { NamesReadBy, Options } from '../options/registry.js'
import type { OwnServes } from '../options/serves.js'

/** The environment variable that holds the settings as JSON. Kids in other languages do not need it. */
export const kidSettingsName = 'PREFORKD_KID_SETTINGS'

/** The launcher sets this to the number of the kid, for programs that require it (sd_listen_fds). */
export const launcherPid = 'LISTEN_PID'

/** A primary of node:cluster sets this to its pid for the workers that it forks as kids. */
export const primaryPidName = 'PREFORKD_PRIMARY_PID'

/** `process` has the symbol of this name if the app's entry was given to the CommonJS loader. */
export const commonJsEntryMark = 'preforkd.commonJsEntry'

/** The options that our own kid reads, and what else it needs: features add to this type. Durations are in milliseconds. undefined: it is off. */
export interface KidSettings extends Pick<Options, NamesReadBy<'kid'>> {
  readonly blocking: 'on' | 'off'
  readonly proxyProtocol: 'off' | 'required'
  /** A handler module, or a command run for each connection. */
  readonly serves: OwnServes
  /** The options that were given. The default of some limits depends on the app. */
  readonly given: readonly string[]
  /** False for a program that works on queues or by timers. Parents of earlier releases do not say it. */
  readonly hasClients?: boolean
  /** Kids of earlier releases read this in place of `given`: whether keepAliveTimeout is there. */
  readonly keepAliveGiven: boolean
  /** Set only if the kid itself ends such connections: with several slots, or if it runs programs. */
  readonly connectionTimeout: number | undefined
  /** `connectionTimeout`, if the parent ends such connections by killing the kid. */
  readonly killedAfter?: number | undefined
  /** Whether a limit starts again with each request of a connection. Then the parent must hear when a request begins. */
  readonly renews: boolean
  /** How long a slot is kept for an order. */
  readonly lateAfter: number
  /** Whether to forbid tracing by processes of the same user, and core files. */
  readonly undumpable: boolean
  /** Only if the parent is older than sessions for kids: its kids are in the process group of whoever has started it. */
  readonly sharesGroup?: boolean
  /** The parent's pid. If the kid finds another parent, its own has died and another process has adopted it. */
  readonly parent: number
  /** Only for a kid that may fork, and for its workers: the pipes for requests and for replies. */
  readonly unitPipes?: readonly [request: number, reply: number]
  /** The names of further descriptors in these settings that its workers share with it. */
  readonly sharedWithWorkers?: readonly string[]
  /** Only for a worker of node:cluster: the pid of the kid that has forked it. */
  readonly primaryPid?: number | undefined
  /** The flags of Node.js that the program has given that worker. */
  readonly workerExecArgv?: readonly string[]
  /** The descriptor of that worker's first listener; undefined if its unit had closed them all. */
  readonly firstListenerFd?: number | undefined
}

/** Returns the text that the title of each process of a server begins with. */
export function titleOf(name: string | undefined): string {
  return name === undefined ? 'preforkd' : `preforkd ${name}`
}

/** The form of the settings. Where none is written, it is 1. */
export const settingsVersion = 1

/** Writes the settings for the environment. */
export function encodeKidSettings(settings: object): string {
  return JSON.stringify({ version: settingsVersion, ...settings })
}

/** A kid that cannot start says why in a line that begins with this, among its other output. */
export const whyMark = 'preforkd kid: '
