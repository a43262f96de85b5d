/** Resolves the options `user` and `group` to the credentials that kids run with. */

import { throwUsageErrorIf, UsageError } from '../../common/errors.js'
import type { Options } from '../../options/registry.js'
import {
  findGroup,
  findUser,
  supplementaryGroupsOf,
  systemUserDatabase,
  type UserDatabase,
} from './accounts.js'

/** The user that kids run as. */
export interface UserIdentity {
  readonly uid: number
  readonly gid: number
  /**
   * All groups of the kids, `gid` first, as initgroups(3) would set them. Empty if the user does
   * not change.
   */
  readonly groups: readonly number[]
  /** Undefined if the uid has no name. */
  readonly name: string | undefined
  readonly homeDirectory: string
  readonly shell: string | undefined
  /** Whether the user differs from the parent's, so that kids must drop privileges. */
  readonly differsFromParent: boolean
}

/** The options for the kids' user, before name lookup. */
export type IdentityOptions = Partial<Pick<Options, 'user' | 'group'>>

const identityCache = new WeakMap<object, UserIdentity | undefined>()

/**
 * The user that kids run as; undefined without `user`. Cached per options object, so each reload
 * looks it up again.
 * @throws UsageError if the user or group is unknown, is root, or is one that this process may not
 * switch to
 */
export function identityOf(options: IdentityOptions): UserIdentity | undefined {
  if (!identityCache.has(options))
    identityCache.set(options, lookUpIdentity(options, systemUserDatabase()))
  return identityCache.get(options)
}

/** A startup warning if kids run as root; otherwise undefined. */
export function rootKidsWarning(
  { user }: IdentityOptions,
  uid = process.geteuid?.(),
): string | undefined {
  if (uid !== 0 || user !== undefined) return undefined
  return 'kids run as root, like their parent: set user to serve connections without root privileges'
}

/** Like `identityOf`, but uncached and against the given database. */
export function lookUpIdentity(
  { user, group }: IdentityOptions,
  accounts: UserDatabase,
): UserIdentity | undefined {
  const isRoot = accounts.uid === 0
  if (user === undefined) {
    if (group === undefined) return undefined
    throwUsageErrorIf(isRoot, 'group requires user: otherwise kids would still run as root')
    assertSameGroup(group, accounts)
    return undefined
  }
  const account = findUser(user, accounts)
  const uid = account?.uid ?? user
  if (typeof uid === 'string') {
    throw new UsageError(
      `user ${quote(user)} does not exist on this system: use an existing name or a uid`,
    )
  }
  throwUsageErrorIf(
    uid === 0,
    `user ${quote(user)} is root, which is not allowed: omit user to run kids as whoever starts preforkd`,
  )
  throwUsageErrorIf(
    !isRoot && uid !== accounts.uid,
    `user ${quote(user)} is not the user who started preforkd (uid ${accounts.uid}): only root can start kids as another user`,
  )
  const userFields = {
    uid,
    name: account?.name,
    homeDirectory: account?.homeDirectory ?? '/',
    shell: account?.shell,
  }
  if (!isRoot) {
    if (group !== undefined) assertSameGroup(group, accounts)
    return { ...userFields, gid: accounts.gid, groups: [], differsFromParent: false }
  }
  const gid = group === undefined ? account?.gid : resolveGid(group, accounts)
  if (gid === undefined) {
    throw new UsageError(`user ${quote(user)} has no primary group on this system: set group too`)
  }
  const supplementaryGroups = account === undefined ? [] : supplementaryGroupsOf(account, accounts)
  return {
    ...userFields,
    gid,
    groups: [...new Set([gid, ...supplementaryGroups])],
    differsFromParent: true,
  }
}

function assertSameGroup(group: string | number, accounts: UserDatabase): void {
  throwUsageErrorIf(
    resolveGid(group, accounts) !== accounts.gid,
    `group ${quote(group)} is not the group that preforkd runs as (gid ${accounts.gid}): only root can start kids in another group`,
  )
}

function quote(value: string | number): string {
  return typeof value === 'number' ? String(value) : JSON.stringify(value)
}

function resolveGid(group: string | number, accounts: UserDatabase): number {
  const gid = typeof group === 'number' ? group : findGroup(group, accounts)
  if (gid !== undefined) return gid
  throw new UsageError(
    `group ${quote(group)} does not exist on this system: use an existing name or a gid`,
  )
}
