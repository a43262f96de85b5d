/**
 * The file watcher of `preforkd --watch`: reports changes to given files, or to files in given
 * folders.
 */

import { existsSync, readdirSync, readlinkSync, statfsSync, statSync, watch } from 'node:fs'
import { basename, dirname, join, resolve, sep } from 'node:path'
import { fileVersion } from './loaded-files.js'

/** Changes are debounced, because an editor saves several files at once. */
const debounceMs = 100
/** Each watched directory uses one of the user's inotify watches. */
const maxDirectories = 2_000
/** Trees may use only some of them, so that a large one leaves room for the loaded files. */
const maxDirectoriesForTrees = 1_000
/** How many missing ancestor directories a file may have. */
const maxMissingAncestors = 20

/** The exhausted resource for each inotify(7) error. */
const inotifyLimitMessages: Readonly<Record<string, string>> = {
  EMFILE: 'the inotify instance limit was reached (fs.inotify.max_user_instances)',
  ENOSPC: 'the inotify watch limit was reached (fs.inotify.max_user_watches)',
}

export interface WatchTargets {
  /** Directories to watch recursively, except for node_modules and names that begin with a dot. */
  readonly directories: readonly string[]
  /** Individual files to watch, including the symlinks on their paths. */
  readonly files: readonly string[]
  /** Files that the server itself writes. Also ignored with a number, as in a rotated `log.1`. */
  readonly ignoredFiles: readonly string[]
}

/**
 * Watches each directory separately, because the recursive mode of fs.watch also walks
 * node_modules. Editors replace files on save, so a single file is watched through its directory.
 */
export class FileWatcher {
  readonly #onChange: (path: string) => void
  #targets: WatchTargets = { directories: [], files: [], ignoredFiles: [] }
  #files: ReadonlySet<string> = new Set()
  /** The files passed to `addLoadedFiles`. */
  readonly #loadedFiles = new Set<string>()
  /** The version of each watched file, to find the changes that no watcher has seen. */
  #versions = new Map<string, string | undefined>()
  /** Missing directories of watched files, until their creation has been reported. */
  #missingDirectories = new Set<string>()
  #watchers = new Map<string, { pollNow?(): void; close(): void }>()
  #debounceTimer: NodeJS.Timeout | undefined
  #rescanTimer: NodeJS.Timeout | undefined
  #firstChangedPath = ''
  #onPollingFallback: (pollingReason: string) => void
  #onLimitReached: (directory: string) => void

  /**
   * `onChange` receives the first path of each burst of changes. `onPollingFallback` receives the
   * reason if polling is needed, and `onLimitReached` the first directory that is left out.
   */
  constructor(
    onChange: (path: string) => void,
    onPollingFallback: (pollingReason: string) => void = () => {},
    onLimitReached: (directory: string) => void = () => {},
  ) {
    this.#onChange = onChange
    this.#onPollingFallback = onPollingFallback
    this.#onLimitReached = onLimitReached
  }

  /**
   * Replaces the watched set with `targets` and `loadedFiles` (see `addLoadedFiles`). No
   * change is missed during the switch.
   */
  startWatching(targets: WatchTargets, loadedFiles: Iterable<Iterable<string>> = []): void {
    const [oldWatchers, missed] = [this.#watchers, this.#missingDirectories]
    this.#watchers = new Map()
    this.#missingDirectories = new Set()
    this.#targets = targets
    this.#files = new Set(targets.files.flatMap(symlinkChain))
    this.#loadedFiles.clear()
    this.#versions = new Map()
    for (const file of this.#files) this.#watchFile(file)
    for (const directory of targets.directories) this.#watchTree(directory)
    for (const files of loadedFiles) this.addLoadedFiles(files)
    // The new watchers cannot see directories that were created just before they started.
    for (const directory of missed) this.#reportIfCreated(directory)
    for (const watcher of oldWatchers.values()) {
      watcher.pollNow?.()
      watcher.close()
    }
  }

  /**
   * Watches these files, even if they do not exist yet. Deleting one does not count as a change,
   * because some apps write a module, load it and delete it.
   */
  addLoadedFiles(files: Iterable<string>): void {
    for (const file of files) {
      this.#loadedFiles.add(file)
      this.#watchFile(file)
    }
  }

  /** Reports a change to `path`, after the debounce delay. */
  reportChange(path: string): void {
    if (this.#debounceTimer === undefined) this.#firstChangedPath = path
    clearTimeout(this.#debounceTimer)
    this.#debounceTimer = setTimeout(() => {
      this.#debounceTimer = undefined
      this.#onChange(this.#firstChangedPath)
    }, debounceMs)
  }

  /** The number of watched directories. */
  get directories(): number {
    return this.#watchers.size
  }

  /** Stops watching and discards unreported changes. */
  close(): void {
    clearTimeout(this.#debounceTimer)
    clearTimeout(this.#rescanTimer)
    for (const watcher of this.#watchers.values()) watcher.close()
    this.#watchers.clear()
  }

  /** Watches the file's directory or, while that is missing, its nearest ancestor. */
  #watchFile(file: string): void {
    this.#versions.set(file, fileVersion(file))
    let directory = dirname(file)
    let firstMissing: string | undefined
    for (let count = 0; count < maxMissingAncestors && !existsSync(directory); count++) {
      firstMissing = directory
      directory = dirname(directory)
    }
    this.#watchDirectory(directory)
    if (firstMissing === undefined) return
    this.#missingDirectories.add(firstMissing)
    this.#reportIfCreated(firstMissing)
  }

  /**
   * An inotify watch stays with its inode, so it sees nothing of a directory that has replaced its
   * own. This opens all watches again, and reports the files that were written in the meantime.
   */
  #rescan(): void {
    this.#rescanTimer = undefined
    const oldVersions = this.#versions
    this.startWatching(this.#targets, [[...this.#loadedFiles]])
    for (const [file, version] of this.#versions) {
      if (version && version !== oldVersions.get(file)) this.reportChange(file)
    }
  }

  #watchTree(directory: string): void {
    if (!this.#hasRoomFor(directory, maxDirectoriesForTrees)) return
    this.#watchDirectory(directory)
    try {
      for (const entry of readdirSync(directory, { withFileTypes: true })) {
        if (entry.isDirectory() && !isIgnoredName(entry.name)) {
          this.#watchTree(join(directory, entry.name))
        }
      }
    } catch {
      // The path is a file, or it is gone.
      this.#unwatchDirectory(directory)
    }
  }

  #watchDirectory(directory: string): void {
    if (this.#watchers.has(directory) || !this.#hasRoomFor(directory, maxDirectories)) return
    const onEvent = (name: string | null) => this.#onEvent(directory, name)
    let pollingReason: string | undefined = `${directory} is on a network file system`
    try {
      if (!isOnRemoteFileSystem(directory)) {
        const watcher = watch(directory, (_, name) => onEvent(name))
        watcher.on('error', () => this.#unwatchDirectory(directory))
        this.#watchers.set(directory, watcher)
        return
      }
    } catch (error) {
      pollingReason = inotifyLimitMessages[(error as NodeJS.ErrnoException).code ?? '']
      // A directory that is gone or unreadable is simply not watched.
      if (pollingReason === undefined) return
    }
    this.#watchers.set(directory, pollDirectory(directory, onEvent))
    this.#onPollingFallback(pollingReason)
    // Warn only once.
    this.#onPollingFallback = () => {}
  }

  #hasRoomFor(directory: string, limit: number): boolean {
    if (this.#watchers.size < limit) return true
    this.#onLimitReached(directory)
    // Warn only once.
    this.#onLimitReached = () => {}
    return false
  }

  #onEvent(directory: string, name: string | null): void {
    const path = name === null ? directory : join(directory, name)
    if (this.#missingDirectories.has(path)) this.#reportIfCreated(path)
    // If the directory itself is deleted or moved, fs.watch passes its name.
    if (name === basename(directory) || this.#containsWatchedDirectory(path))
      this.#rescanTimer ??= setTimeout(() => this.#rescan(), debounceMs)
    if (!this.#isRelevant(path)) return
    if (this.#versions.has(path)) this.#versions.set(path, fileVersion(path))
    // The path may be a new directory.
    if (this.#isInWatchedTree(path)) this.#watchTree(path)
    this.reportChange(path)
  }

  #containsWatchedDirectory(path: string): boolean {
    return [...this.#watchers.keys()].some((directory) => (directory + sep).startsWith(path + sep))
  }

  #reportIfCreated(directory: string): void {
    if (!existsSync(directory)) return
    this.#missingDirectories.delete(directory)
    this.reportChange(directory)
  }

  #isRelevant(path: string): boolean {
    if (this.#files.has(path)) return true
    if (this.#loadedFiles.has(path)) return existsSync(path)
    const names = [path, path.replace(/\.\d+$/, '')]
    const isIgnored = this.#targets.ignoredFiles.some((file) => names.includes(file))
    return this.#isInWatchedTree(path) && !isIgnored
  }

  #isInWatchedTree(path: string): boolean {
    return this.#targets.directories.some((directory) => {
      const isBelow = path.startsWith(directory + sep)
      return isBelow && !path.slice(directory.length).split(sep).some(isIgnoredName)
    })
  }

  #unwatchDirectory(directory: string): void {
    this.#watchers.get(directory)?.close()
    this.#watchers.delete(directory)
  }
}

function isIgnoredName(name: string): boolean {
  return name === 'node_modules' || basename(name).startsWith('.')
}

/** The most symlinks that Linux follows in one path. */
const maxSymlinks = 40

/**
 * Returns the path, each symlink along it, and the resolved file. A deploy may switch any of those
 * links: `current` in /srv/shop/current/handler.js, or `..data` in a Kubernetes volume.
 */
export function symlinkChain(path: string): string[] {
  const chain = [path]
  let resolvedPath = path
  /** The end of the prefix that has been checked. */
  let end = 0
  for (let links = 0; end < resolvedPath.length && links < maxSymlinks; ) {
    const next = resolvedPath.indexOf(sep, end + 1)
    end = next === -1 ? resolvedPath.length : next
    const link = resolvedPath.slice(0, end)
    try {
      resolvedPath = resolve(dirname(link), readlinkSync(link), `.${resolvedPath.slice(end)}`)
      chain.push(link, resolvedPath)
      links++
      end = 0
    } catch {
      // The prefix is not a symlink, or does not exist right now.
    }
  }
  return [...new Set(chain)]
}

/*
 * Detects changed files in a directory by polling, where inotify is unavailable or misses changes.
 */

const pollIntervalMs = 1_000

/**
 * The statfs(2) types of file systems on which inotify misses remote changes: NFS, SMB, CIFS, SMB2,
 * 9P, FUSE.
 */
const remoteFsTypes = [0x6969, 0x517b, 0xff534d42, 0xfe534d42, 0x01021997, 0x65735546]

/** Whether a directory is on a network or FUSE file system. */
export function isOnRemoteFileSystem(directory: string): boolean {
  // Some types are reported as negative numbers.
  return remoteFsTypes.includes(statfsSync(directory).type >>> 0)
}

/**
 * Calls `onChange` with the name of each file that is created, changed or deleted, until closed.
 * `pollNow` does not wait for the interval.
 */
export function pollDirectory(directory: string, onChange: (name: string) => void) {
  let previous = snapshotDirectory(directory)
  const pollNow = () => {
    const current = snapshotDirectory(directory)
    for (const name of new Set([...previous.keys(), ...current.keys()])) {
      if (previous.get(name) !== current.get(name)) onChange(name)
    }
    previous = current
  }
  const timer = setInterval(pollNow, pollIntervalMs).unref()
  return { pollNow, close: () => clearInterval(timer) }
}

/** A directory's entries, each with a string that changes when the file does. */
function snapshotDirectory(directory: string): ReadonlyMap<string, string> {
  const files = new Map<string, string>()
  try {
    for (const name of readdirSync(directory)) {
      const stats = statSync(join(directory, name), { throwIfNoEntry: false })
      // Ignore a subdirectory's mtime, which changes with its contents. Those are polled
      // separately.
      const version = stats?.isDirectory() ? [] : [stats?.mtimeMs, stats?.size]
      files.set(name, [stats?.ino, ...version].join(' '))
    }
  } catch {
    // The directory is gone, but it may come back.
  }
  return files
}
