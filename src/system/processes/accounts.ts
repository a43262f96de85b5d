/** Looks up users and groups by name or id, for the kids' user and the owner of a Unix socket. */

import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'

/** Timeout for a directory service such as LDAP, so that a dead one cannot block startup. */
const lookupTimeoutMs = 5_000
/** A fixed PATH for the lookup tools, because root's own PATH is not trusted. */
const trustedSearchPath = '/usr/bin:/bin:/usr/sbin:/sbin:/run/current-system/sw/bin'

/** Access to the system's user database. Tests substitute a fake. */
export interface UserDatabase {
  /** The effective user and group of this process. */
  readonly uid: number
  readonly gid: number
  /** Returns a file under /etc, or an empty string if it cannot be read. */
  readEtcFile(name: 'passwd' | 'group'): string
  /**
   * Runs a program and returns its output, or an empty string if it is missing or fails. May block
   * for a few seconds.
   */
  runLookupCommand(program: string, ...args: string[]): string
}

/** A user from /etc/passwd or a directory service. */
export type Account = NonNullable<ReturnType<typeof parseAccount>>

/** Finds a user by name or uid; undefined if there is none. */
export function findUser(user: string | number, accounts: UserDatabase): Account | undefined {
  const localAccount = parseAccount(findEntry(accounts.readEtcFile('passwd'), user), true)
  if (localAccount !== undefined || !isSafeLookupKey(user)) return localAccount
  const key = String(user)
  // macOS prints more fields, but the first and last ones are the same.
  const line =
    process.platform === 'darwin'
      ? accounts.runLookupCommand('id', '-P', key)
      : accounts.runLookupCommand('getent', 'passwd', key)
  return parseAccount(line.trim().split(':'), false)
}

/** Finds a gid by group name; undefined if there is none. */
export function findGroup(name: string, accounts: UserDatabase): number | undefined {
  const localGid = parseId(findEntry(accounts.readEtcFile('group'), name)?.[2])
  if (localGid !== undefined || !isSafeLookupKey(name)) return localGid
  return parseId(accounts.runLookupCommand('getent', 'group', name).trim().split(':')[2])
}

/** A user's supplementary groups. */
export function supplementaryGroupsOf(
  { name, gid, isLocal }: Account,
  accounts: UserDatabase,
): number[] {
  if (isLocal) {
    return parseEntries(accounts.readEtcFile('group'))
      .filter((fields) => fields[3]?.split(',').includes(name))
      .flatMap((fields) => parseId(fields[2]) ?? [])
  }
  return (
    accounts
      .runLookupCommand('id', '-G', name)
      .trim()
      .split(/\s+/)
      .flatMap((text) => parseId(text) ?? [])
      // The output includes the user's primary group, but kids may be given another one.
      .filter((each) => each !== gid)
  )
}

/**
 * Parses a uid or gid. Returns undefined for anything else, including 2^32 - 1, which is -1 and
 * means "no user".
 */
export function parseId(text: string | undefined): number | undefined {
  if (text === undefined || !/^\d{1,10}$/.test(text)) return undefined
  const number = Number(text)
  return number < 2 ** 32 - 1 ? number : undefined
}

/** The real user database. */
export function systemUserDatabase(): UserDatabase {
  return {
    uid: process.geteuid?.() ?? -1,
    gid: process.getegid?.() ?? -1,
    readEtcFile(name) {
      try {
        return readFileSync(`/etc/${name}`, 'utf8')
      } catch {
        // Some systems and containers have no such file. The caller falls back to the id or to a
        // lookup tool.
        return ''
      }
    },
    runLookupCommand(program, ...args) {
      try {
        return execFileSync(program, args, {
          env: { PATH: trustedSearchPath },
          encoding: 'utf8',
          stdio: ['ignore', 'pipe', 'ignore'],
          timeout: lookupTimeoutMs,
        })
      } catch {
        return ''
      }
    },
  }
}

/**
 * Whether the key is safe to pass to a lookup tool, which would misread a name that looks like an
 * option or an overlarge id.
 */
function isSafeLookupKey(key: string | number): boolean {
  return typeof key === 'number' || !/^(-|\d+$)/.test(key)
}

/**
 * `isLocal`: the user is in /etc/passwd. Others, such as LDAP users, are found only by lookup
 * tools.
 */
function parseAccount(fields: readonly string[] | undefined, isLocal: boolean) {
  if (fields === undefined || fields.length < 7) return undefined
  const [name = '', , uidText, gidText] = fields
  const [uid, gid] = [parseId(uidText), parseId(gidText)]
  if (uid === undefined || gid === undefined) return undefined
  const homeDirectory = fields.at(-2) || '/'
  return { uid, gid, name, homeDirectory, shell: fields.at(-1) || undefined, isLocal }
}

/** Finds an entry by name or id. In both files the name is the first field and the id the third. */
function findEntry(text: string, key: string | number): readonly string[] | undefined {
  return parseEntries(text).find((fields) =>
    typeof key === 'number' ? parseId(fields[2]) === key : fields[0] === key,
  )
}

function parseEntries(text: string): string[][] {
  // Skip comments, and NIS lines, which start with a plus or a minus.
  return text
    .split('\n')
    .filter((line) => /^[^#+-]/.test(line))
    .map((line) => line.split(':'))
}
