/**
 * The notifications of preforkd's own kids: rare events for the parent's features, which get no
 * reply. Each is one line of JSON on the kid's notification pipe. Pure.
 */

import { isIP } from 'node:net'
import { type HeapProfile, type HeapReading, isHeapProfile, isHeapReading } from './heap-reports.js'

export type KidNotification =
  /** The module of an app without clients has been evaluated. */
  | { readonly type: 'appLoaded' }
  /** Such an app was a script, and has run to its end. */
  | { readonly type: 'appFinished' }
  /** Such an app keeps running, as a queue worker does. */
  | { readonly type: 'appLongRunning' }
  /** The numbers of all listeners that the app serves now. */
  | { readonly type: 'listenersClaimed'; readonly listeners: readonly number[] }
  /** A drain has left work unfinished. */
  | { readonly type: 'drainCut'; readonly message: string }
  | ({ readonly type: 'fileLoaded' } & LoadedFile)
  | ({ readonly type: 'connectionsRefused' } & Refusals)
  | HeapReading
  | HeapProfile

export type NotificationType = KidNotification['type']
export type NotificationOf<Type extends NotificationType> = Extract<KidNotification, { type: Type }>

/** A file that a kid has loaded or failed to find, for `--watch`. */
export interface LoadedFile {
  readonly path: string
  /** The result of `fileVersion` at that time. */
  readonly version: string | undefined
}

/** A refusal is named after the option that has caused it. */
const refusalReasons = ['allowFrom', 'maxPerClient'] as const
export type RefusalReason = (typeof refusalReasons)[number]

export interface Refusals {
  readonly reason: RefusalReason
  readonly count: number
  /** The address of the last client, or `unix`. */
  readonly client: string
}

/** Includes the newline. The largest heap profile fits, even if all its characters are escaped. */
export const maxNotificationBytes = 16_384
export const maxDrainCutLength = 2_000
const maxRefusalCount = 1e9
const maxClientLength = 64

/** Saved before the app can replace it. */
const { stringify } = JSON

export function formatNotification(notification: KidNotification): string {
  return `${stringify(notification)}\n`
}

/**
 * Parses a line without its newline. Returns `invalid` for an unknown type or a bad field, and
 * `malformed` if the line is not JSON.
 */
export function parseNotification(line: string): KidNotification | 'invalid' | 'malformed' {
  let value: KidNotification | null
  try {
    value = JSON.parse(line)
  } catch {
    return 'malformed'
  }
  return value !== null && hasValidFields(value) ? value : 'invalid'
}

/** The argument only claims to have its type. */
function hasValidFields(value: KidNotification): boolean {
  switch (value.type) {
    case 'appLoaded':
    case 'appFinished':
    case 'appLongRunning':
      return true
    case 'listenersClaimed':
      return Array.isArray(value.listeners) && value.listeners.every(Number.isInteger)
    case 'drainCut':
      return typeof value.message === 'string' && value.message.length <= maxDrainCutLength
    case 'fileLoaded':
      return isLoadedFile(value)
    case 'connectionsRefused':
      return isRefusals(value)
    case 'heapReading':
      return isHeapReading(value)
    case 'heapProfile':
      return isHeapProfile(value)
    default:
      value satisfies never
      return false
  }
}

function isLoadedFile({ path, version = '' }: LoadedFile): boolean {
  const isPath = typeof path === 'string' && path.startsWith('/') && !path.includes('\0')
  return isPath && typeof version === 'string'
}

function isRefusals({ reason, count, client }: Refusals): boolean {
  const isCount = Number.isInteger(count) && count > 0 && count < maxRefusalCount
  const isAddress =
    typeof client === 'string' && client.length <= maxClientLength && isIP(client) !== 0
  return refusalReasons.includes(reason) && isCount && (isAddress || client === 'unix')
}
