/**
 * The directory for what outlives a server: the logs of daemons, and the small records through
 * which `preforkd logs` and `preforkd startup` find out about it later.
 */

import { createHash } from 'node:crypto'
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { hostname, userInfo } from 'node:os'
import { basename, dirname, isAbsolute, join } from 'node:path'
import { tryStat } from '../../common/directory.js'
import { UsageError } from '../../common/errors.js'
import { listOrEmpty } from '../../system/processes/proc.js'
import { printNotice } from '../notices.js'

/**
 * The format of all records. Readers ignore unknown fields. Raising this needs a migration, because
 * a record of any other version is only reported and kept.
 */
const recordVersion = 1
/** The most records in one folder. The oldest are removed. */
const maxRecords = 200
/** `logs --follow` reads the records again and again, but reports each only once. */
const reportedPaths = new Set<string>()

/**
 * `servers` says where each server logs, and `attempts` does so for starts that have not succeeded.
 * `commands` has each directory's last `--daemon`.
 */
type RecordFolder = 'servers' | 'attempts' | 'commands'

/** `$XDG_STATE_HOME/preforkd`. Undefined for a user without a home directory. */
function findStateDirectory(env: NodeJS.ProcessEnv): string | undefined {
  const { XDG_STATE_HOME = '', HOME = '' } = env
  // The XDG specification says to ignore a relative path.
  if (isAbsolute(XDG_STATE_HOME)) return join(XDG_STATE_HOME, 'preforkd')
  // `sudo -E` keeps the caller's HOME, where root's files would lock that user out.
  const isOwnHome = isAbsolute(HOME) && tryStat(HOME)?.uid === process.geteuid?.()
  const home = isOwnHome ? HOME : findAccountHome()
  return home === undefined ? undefined : join(home, '.local/state/preforkd')
}

function findAccountHome(): string | undefined {
  try {
    const { homedir } = userInfo()
    return isAbsolute(homedir) ? homedir : undefined
  } catch {
    // The user has no entry in /etc/passwd, as in many containers.
    return undefined
  }
}

/**
 * A file name that begins with `label`, for people, and is unique to `key` on this host. A home
 * directory may be shared between hosts.
 */
export function createStateFileName(label: string, key: readonly string[]): string {
  const hash = createHash('sha256').update(JSON.stringify([hostname(), ...key]))
  const safeLabel = label.replace(/[^\p{L}\p{N}_-]+/gu, '_').slice(0, 32)
  return `${safeLabel || 'server'}-${hash.digest('hex').slice(0, 8)}`
}

/** The name that people use for the app in a directory: `shop` for /srv/shop/current. */
export function appNameForDirectory(directory: string): string {
  return basename(basename(directory) === 'current' ? dirname(directory) : directory)
}

/**
 * Creates the folder for daemons' logs, and returns its path.
 * @throws UsageError
 */
export function makeLogDirectory(env: NodeJS.ProcessEnv): string {
  const remedy = 'set XDG_STATE_HOME to a writable directory'
  const stateDirectory = findStateDirectory(env)
  if (stateDirectory === undefined) {
    throw new UsageError(`--daemon needs a home directory for its log: ${remedy}`)
  }
  const directory = join(stateDirectory, 'logs')
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 })
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    throw new UsageError(`--daemon cannot create ${directory} for its log (${code}): ${remedy}`, {
      cause: error,
    })
  }
  return directory
}

/** Replaces a record atomically. A server can run without one, so failures are ignored. */
export function writeRecord(
  env: NodeJS.ProcessEnv,
  folder: RecordFolder,
  name: string,
  fields: object,
): void {
  const stateDirectory = findStateDirectory(env)
  if (stateDirectory === undefined) return
  const path = join(stateDirectory, folder, `${name}.json`)
  const temporaryPath = `${path}.${process.pid}`
  const text = JSON.stringify({ version: recordVersion, host: hostname(), ...fields })
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
    if (hasUnknownVersion(parseFile(path))) {
      renameSync(path, `${path}.bak`)
      reportUnknownVersion(path, `was moved to ${path}.bak`)
    }
    writeFileSync(temporaryPath, `${text}\n`, { mode: 0o600, flag: 'wx' })
    renameSync(temporaryPath, path)
    for (const oldPath of listNewestFirst([dirname(path)]).slice(maxRecords)) {
      if (!hasUnknownVersion(parseFile(oldPath))) rmSync(oldPath)
    }
  } catch {
    // The home directory is read-only or full. A leftover file is removed once it is the oldest.
  }
}

/** Failures are ignored, because a newer record hides a leftover one. */
export function removeRecord(env: NodeJS.ProcessEnv, folder: RecordFolder, name: string): void {
  const stateDirectory = findStateDirectory(env)
  if (stateDirectory === undefined) return
  try {
    rmSync(join(stateDirectory, folder, `${name}.json`))
  } catch {
    // It could not be written, or the user has deleted it.
  }
}

/** This host's records, newest first. The caller must check their fields. */
export function readRecords(
  env: NodeJS.ProcessEnv,
  ...folders: RecordFolder[]
): Record<string, unknown>[] {
  const stateDirectory = findStateDirectory(env)
  if (stateDirectory === undefined) return []
  const paths = listNewestFirst(folders.map((folder) => join(stateDirectory, folder)))
  return paths
    .filter((path) => path.endsWith('.json'))
    .map(readRecordFile)
    .filter((record) => record !== undefined)
}

/** Like `readRecords`, for one record. */
export function readRecord(
  env: NodeJS.ProcessEnv,
  folder: RecordFolder,
  name: string,
): Record<string, unknown> | undefined {
  const stateDirectory = findStateDirectory(env)
  if (stateDirectory === undefined) return undefined
  return readRecordFile(join(stateDirectory, folder, `${name}.json`))
}

function readRecordFile(path: string): Record<string, unknown> | undefined {
  const record = parseFile(path)
  if (hasUnknownVersion(record) && !reportedPaths.has(path)) {
    reportedPaths.add(path)
    reportUnknownVersion(path, 'is ignored: use the release that wrote it')
  }
  return record?.version === recordVersion && record.host === hostname() ? record : undefined
}

function parseFile(path: string): Record<string, unknown> | undefined {
  try {
    return JSON.parse(readFileSync(path, 'utf8'))
  } catch {
    // It does not exist, or a power failure has left it empty.
    return undefined
  }
}

function hasUnknownVersion(record: Record<string, unknown> | undefined): boolean {
  return record?.version !== undefined && record.version !== recordVersion
}

function reportUnknownVersion(path: string, outcome: string): void {
  printNotice(`the record ${path} has a version that this release cannot read, and ${outcome}`)
}

function listNewestFirst(directories: readonly string[]): string[] {
  return directories
    .flatMap((directory) => listOrEmpty(directory).map((name) => join(directory, name)))
    .map((path) => ({ path, changedAt: tryStat(path)?.mtimeMs ?? 0 }))
    .sort((a, b) => b.changedAt - a.changedAt)
    .map(({ path }) => path)
}
