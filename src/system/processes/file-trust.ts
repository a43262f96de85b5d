/**
 * Decides which configuration and env files a root parent may load once kids of another user have
 * run. Such a kid could create a file that the next reload or upgrade finds, and so run code as
 * root, or link it to a file that only root can read.
 */

import { statSync } from 'node:fs'
import { UsageError } from '../../common/errors.js'
import { type IdentityOptions, identityOf } from './identity.js'
import { type Credentials, findWritablePath } from './write-access.js'

/** Passes to the new parent of an upgrade, so fields may only be added. */
export interface FileTrustRecord {
  /** Every user that kids have run as, other than the parent's. */
  readonly users: readonly Credentials[]
  /** The files that were loaded before the first such kid. Their symlinks are not resolved. */
  readonly paths: readonly string[]
}

export class FileTrust {
  /** Optional files that were looked for and did not exist. */
  readonly missingPaths = new Set<string>()
  readonly #kidUsers: Map<string, Credentials>
  readonly #startupPaths: Set<string>

  constructor({ users, paths }: FileTrustRecord = { users: [], paths: [] }) {
    this.#kidUsers = new Map(users.map((user) => [JSON.stringify(user), user]))
    this.#startupPaths = new Set(paths)
  }

  get trustRecord(): FileTrustRecord {
    return { users: [...this.#kidUsers.values()], paths: [...this.#startupPaths] }
  }

  /**
   * Call this before kids start with these options.
   * @throws UsageError like `identityOf`
   */
  addUntrustedKidUser(options: IdentityOptions): void {
    const identity = identityOf(options)
    if (identity?.differsFromParent !== true) return
    const user = { uid: identity.uid, gid: identity.gid, groups: identity.groups }
    this.#kidUsers.set(JSON.stringify(user), user)
  }

  /**
   * Call this before loading the file at an absolute path. Returns false if there is no such file;
   * then do not open it, because a kid may have created it since. `label` says what the file is.
   * @throws UsageError if kids can write the file, and it was not loaded at startup
   */
  checkBeforeLoading(path: string, label: string): boolean {
    if (isMissing(path)) {
      this.missingPaths.add(path)
      return false
    }
    if (this.#kidUsers.size === 0) this.#startupPaths.add(path)
    if (this.#startupPaths.has(path)) return true
    for (const user of this.#kidUsers.values()) {
      const writablePath = findWritablePath(path, user)
      if (writablePath === undefined) continue
      throw new UsageError(
        `${label} ${path} was not loaded at startup, and the kids' user ${user.uid} can write to ${writablePath}: remove the file, or check it, stop the server and start it again`,
      )
    }
    return true
  }
}

/** Any error other than ENOENT is left to the caller, who reports it when opening the file. */
function isMissing(path: string): boolean {
  try {
    statSync(path)
    return false
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT'
  }
}
