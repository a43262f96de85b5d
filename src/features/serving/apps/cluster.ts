/** The messages with which the parent and an app's kids emulate node:cluster. */

import type { Address } from 'node:cluster'

/** The environment variable that holds a kid's `ClusterMemberRole` as JSON. */
export const clusterRoleEnvName = 'PREFORKD_CLUSTER_ROLE'

/** A kid's identity in the emulated cluster. */
export interface ClusterMemberRole {
  readonly id: number
  readonly isPrimary: boolean
}

/**
 * The type prefix of a message from a kid, followed by the sender's number. The parent relays it to
 * the primary and to other kids that listen.
 */
export const fromKidTypePrefix = 'preforkd.by '
/** The type prefix of a message from the primary, followed by the recipient's number. */
export const toKidTypePrefix = 'preforkd.to '
/**
 * A kid's request when its app adds a `message` listener. The data is true for messages to the
 * primary, and false for broadcasts.
 */
export const subscribeMessageType = 'preforkd.listens'
/** A draining primary's question whether other kids would still send their messages to it. */
export const isNeededMessageType = 'preforkd.needed'
/** A primary's request to replace a kid. The data is that kid's number. */
export const replaceKidMessageType = 'preforkd.dismiss'
/**
 * The request of a kid with a TLS server. The data is the server's fingerprint and ticket keys. The
 * reply is the keys that all kids share.
 */
export const ticketKeysMessageType = 'preforkd.tickets'
/**
 * The parent's notification to the primary about another kid. The data is a `ClusterMemberEvent`.
 */
export const memberEventType = 'preforkd.member'

/** A kid's lifecycle event, named as in node:cluster. */
export interface ClusterMemberEvent {
  readonly is: 'online' | 'listening' | 'exit'
  readonly id: number
  readonly pid: number | undefined
  /** The listening address, in the format of node:cluster. */
  readonly address?: Address
  /** How the kid exited, and whether the exit was requested. */
  readonly code?: number | null
  readonly signal?: string | null
  readonly isAsked?: boolean
}
