/**
 * The Unix sockets on which kids take requests from each other. They are in a directory with mode
 * 0700, so the kernel keeps other users out. An abstract socket would let anyone connect.
 */

import { existsSync, lstatSync, mkdirSync, readdirSync, rmSync } from 'node:fs'
import { SystemError } from '../../../../common/errors.js'
import { binding } from '../../../../system/binding.js'
import { close, openUnixSocket } from '../../../../system/descriptors.js'
import { errnoName, throwIfErrno } from '../../../../system/errno.js'
import { sessionOf } from '../../../../system/processes/process.js'
import { type SessionOwnerTable, unixSeconds } from '../owner-table.js'
import { type RelaySettings, relayDirectory, socketNamePrefix } from '../relay-paths.js'

const unixFamily = 1
/** The kernel lowers this to net.core.somaxconn. */
const backlog = 65_535
/** After these errors of connect(2), the other kid is still there. */
const temporaryErrorCodes = ['EAGAIN', 'ENOBUFS', 'ENOMEM', 'EMFILE', 'ENFILE']

/**
 * - `gone`: the kid has exited, takes no more requests, or is in another group.
 * - `busy`: its backlog is full, or this kid is out of descriptors or memory.
 * - `missing`: something has deleted its socket file, and it is about to restore that.
 */
export type ConnectFailure = 'gone' | 'busy' | 'missing'

/** A kid renews its registration unless it is blocked. After a crash, its pid may be reused. */
const registrationExpirySeconds = 30
/** A lookup must not renew a registration. */
const noReaderKid = -1

export class RelaySockets {
  readonly #settings: RelaySettings
  readonly #table: SessionOwnerTable

  constructor(settings: RelaySettings, table: SessionOwnerTable) {
    this.#settings = settings
    this.#table = table
  }

  /**
   * Opens the listener of a kid.
   * @throws an error of the file system, or SystemError
   */
  listen(kid: number): number {
    const path = this.#socketPathIn(this.#createDirectory(), kid)
    return openUnixSocket((fd) => {
      throwIfErrno(binding.bindUnix(fd, path), 'bind', path)
      throwIfErrno(binding.listen(fd, backlog), 'listen', path)
    })
  }

  /**
   * Records in the table whether this process wants to be reached as this kid. Without that, a
   * deleted socket would look like that of a kid that has exited.
   */
  registerListener(kid: number, isListening: boolean): void {
    this.#table.setOwner(this.#socketNameOf(kid), isListening ? process.pid : 0, unixSeconds())
  }

  /** Whether the socket file of a kid exists. */
  socketExists(kid: number): boolean {
    const directory = this.#findDirectory()
    return directory !== undefined && existsSync(this.#socketPathIn(directory, kid))
  }

  /** Removes the socket file of a kid. */
  unlinkSocket(kid: number): void {
    const directory = this.#findDirectory()
    try {
      if (directory !== undefined) rmSync(this.#socketPathIn(directory, kid), { force: true })
    } catch {
      // The parent tries again when the kid has exited.
    }
  }

  /** Returns a non-blocking connection to a kid. Never blocks or throws. */
  connect(kid: number): number | ConnectFailure {
    const directory = this.#findDirectory()
    if (directory === undefined) return this.#classifyMissingSocket(kid)
    const fd = binding.socket(unixFamily)
    if (fd < 0) return 'busy'
    const result = binding.connectUnix(fd, this.#socketPathIn(directory, kid))
    if (result === 0) return fd
    close(fd)
    return temporaryErrorCodes.includes(errnoName(result))
      ? 'busy'
      : this.#classifyMissingSocket(kid)
  }

  #classifyMissingSocket(kid: number): ConnectFailure {
    const name = this.#socketNameOf(kid)
    const pid = this.#table.findOwner(name, noReaderKid, unixSeconds(), registrationExpirySeconds)
    const isAlive = pid !== undefined && pid !== 0 && sessionOf(pid) !== undefined
    return isAlive ? 'missing' : 'gone'
  }

  /** The kids of this group that have a socket. */
  listKids(): number[] {
    const directory = this.#findDirectory()
    const prefix = socketNamePrefix(this.#settings)
    try {
      const names = directory === undefined ? [] : readdirSync(directory)
      return names
        .filter((name) => name.startsWith(prefix))
        .map((name) => Number(name.slice(prefix.length)))
    } catch {
      // Out of descriptors, or the directory has just been deleted.
      return []
    }
  }

  #socketPathIn(directory: string, kid: number): string {
    return `${directory}/${this.#socketNameOf(kid)}`
  }

  #socketNameOf(kid: number): string {
    return `${socketNamePrefix(this.#settings)}${kid}`
  }

  /** Checked on every use: if the directory was deleted, another user may have taken its name. */
  #findDirectory(): string | undefined {
    const { tempDirs, token } = this.#settings
    const tempDir = tempDirs[this.#table.tempDirIndex ?? -1]
    const directory = tempDir === undefined ? undefined : relayDirectory(tempDir, token)
    return directory !== undefined && isPrivateDirectory(directory) ? directory : undefined
  }

  /** Uses the temporary directory that other kids use, or else the first that works. */
  #createDirectory(): string {
    const existing = this.#findDirectory()
    if (existing !== undefined) return existing
    const { tempDirs, token } = this.#settings
    for (const [index, tempDir] of tempDirs.entries()) {
      const directory = relayDirectory(tempDir, token)
      try {
        mkdirSync(directory, 0o700)
      } catch {
        // Another kid may have created it just now.
      }
      if (!isPrivateDirectory(directory)) continue
      this.#table.tempDirIndex = index
      return directory
    }
    throw new SystemError('mkdir', 'EACCES', `none of ${tempDirs.join(', ')} is writable`)
  }
}

function isPrivateDirectory(path: string): boolean {
  try {
    const stats = lstatSync(path)
    return stats.isDirectory() && stats.uid === process.geteuid?.() && (stats.mode & 0o077) === 0
  } catch {
    return false
  }
}
