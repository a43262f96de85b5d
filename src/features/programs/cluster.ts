/**
 * What the kids of a program tell each other through their parent. To the program they are a
 * cluster of node:cluster.
 */

import type { Address } from 'node:cluster'

/** The variable that tells a kid what it is in the cluster: a `MemberRole` as JSON. */
export const memberName = 'PREFORKD_MEMBER'

/** What a kid is in the cluster. */
export interface MemberRole {
  readonly id: number
  readonly isPrimary: boolean
}

/**
 * The type of a message by a kid is this and its number. The parent passes it on to the primary,
 * and perhaps to others.
 */
export const saidBy = 'preforkd.by '
/** The type of a message by the primary is this and the number of the kid that it is for. */
export const saidTo = 'preforkd.to '
/**
 * The question of a kid whose program begins to listen for messages: for those to the primary
 * (true), or to all.
 */
export const listensType = 'preforkd.listens'
/** The question of a primary that wants the kid with this number replaced. */
export const dismissType = 'preforkd.dismiss'
/**
 * The question of a kid that has a server with TLS: its name, and its keys for tickets. The answer
 * is the keys that all have.
 */
export const ticketsType = 'preforkd.tickets'
/** The parent tells the primary what happens to a kid. Its data is `MemberNews`. */
export const memberType = 'preforkd.member'

/** What happens to a kid, as the events of node:cluster are called. */
export interface MemberNews {
  readonly is: 'online' | 'listening' | 'exit'
  readonly id: number
  readonly pid: number | undefined
  /** Where it listens, as node:cluster says it. */
  readonly address?: Address
  /** How it has ended, and whether that was asked for. */
  readonly code?: number | null
  readonly signal?: string | null
  readonly isAsked?: boolean
}
