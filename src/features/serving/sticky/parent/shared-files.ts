/** The files that a server's kids share for sticky sessions: the owner table and relay sockets. */

import { randomBytes } from 'node:crypto'
import { closeSync, ftruncateSync, openSync, readSync, rmdirSync, unlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { isAbsolute } from 'node:path'
import type { KidResource } from '../../../../parent/kids/spawn/kid-resource.js'
import { openMemoryFile } from '../../../../system/descriptors.js'
import { SessionOwnerTable, tableBytes } from '../owner-table.js'
import { maxTempDirBytes, relayDirectory, socketNamePrefix } from '../relay-paths.js'

export class SharedFiles {
  readonly #token = randomBytes(8).toString('hex')
  /** A container with a read-only root file system usually still has /dev/shm. */
  readonly #tempDirs = [...new Set([tmpdir(), '/tmp', '/dev/shm'])].filter(
    (path) => isAbsolute(path) && Buffer.byteLength(path) <= maxTempDirBytes,
  )
  /** Opened for the first kid. The file takes no memory until it has sessions. */
  #tableFd: number | undefined

  /** What a kid of this group needs; undefined if the table cannot be created. */
  createKidResource(kid: number, group: number): KidResource | undefined {
    this.#tableFd ??= this.#openTable()
    if (this.#tableFd === undefined) return undefined
    const relay = {
      token: this.#token,
      tempDirs: this.#tempDirs,
      group,
      isInUse: this.#relayDirectory !== undefined,
    }
    return {
      fds: { sessionsFd: this.#tableFd },
      settings: () => ({ relay }),
      // A kid that was killed could not remove its socket.
      onReaped: () =>
        this.#removeRelayFiles((path) => unlinkSync(`${path}/${socketNamePrefix(relay)}${kid}`)),
    }
  }

  /** Call it when all kids have exited. */
  close(): void {
    this.#removeRelayFiles(rmdirSync)
    if (this.#tableFd !== undefined) closeSync(this.#tableFd)
    this.#tableFd = undefined
  }

  #openTable(): number | undefined {
    const fd = openMemoryFile() ?? this.#openUnlinkedFile()
    if (fd === undefined) return undefined
    try {
      ftruncateSync(fd, tableBytes)
      return fd
    } catch {
      // RLIMIT_FSIZE is too low. A kid that gets a session logs that it has no table.
      closeSync(fd)
      return undefined
    }
  }

  /** For systems without memfd_create(2). */
  #openUnlinkedFile(): number | undefined {
    for (const tempDir of this.#tempDirs) {
      const path = `${relayDirectory(tempDir, this.#token)}.table`
      try {
        const fd = openSync(path, 'wx+', 0o600)
        unlinkSync(path)
        return fd
      } catch {
        // Try the next directory.
      }
    }
    return undefined
  }

  /** Undefined until a kid has created it. Uses pread, because kids could truncate a mapping. */
  get #relayDirectory(): string | undefined {
    if (this.#tableFd === undefined) return undefined
    const header = new Uint32Array(1)
    readSync(this.#tableFd, header, 0, header.byteLength, 0)
    const tempDir = this.#tempDirs[new SessionOwnerTable(header.buffer).tempDirIndex ?? -1]
    return tempDir === undefined ? undefined : relayDirectory(tempDir, this.#token)
  }

  #removeRelayFiles(removeAt: (directory: string) => void): void {
    try {
      const directory = this.#relayDirectory
      if (directory !== undefined) removeAt(directory)
    } catch {
      // Usually ENOENT. Anything else leaves an unused file in a temporary directory.
    }
  }
}
