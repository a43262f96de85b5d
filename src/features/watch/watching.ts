/** `preforkd --watch`: reports when one of some files has changed, or a file in one of some folders. */

import { existsSync, readdirSync, readlinkSync, watch } from 'node:fs'
import { basename, dirname, join, resolve, sep } from 'node:path'
import { isRemote, poll } from './polling.js'

/**
 * How long, in milliseconds, to wait after the last change before reporting it. An editor changes several files at once.
 */
const quiet = 100
/** The largest number of watched directories. Each costs one of the user's inotify watches. */
const mostDirectories = 1_000
/** How many directories on the way to a file may be missing. */
const mostMissing = 20

/** What the user has none left of, by the error of inotify(7). */
const spent: Readonly<Record<string, string>> = {
  EMFILE: 'the inotify instance limit was reached (fs.inotify.max_user_instances)',
  ENOSPC: 'the inotify watch limit was reached (fs.inotify.max_user_watches)',
}

export interface WatchWishes {
  /** All files below these directories count, except in node_modules and in names that begin with a dot. */
  readonly directories: readonly string[]
  /** Files that count wherever they are, and with them the symbolic links that lead to them. */
  readonly files: readonly string[]
  /** Files that never count, because the server itself writes them. */
  readonly except: readonly string[]
}

/**
 * Watches each directory by itself, because the recursive mode of fs.watch also walks into node_modules. Editors replace
 * files, so the directories of single files are watched, not the files.
 */
export class Watching {
  readonly #changed: (path: string) => void
  #wishes: WatchWishes = { directories: [], files: [], except: [] }
  #files: ReadonlySet<string> = new Set()
  /** As `add` got them. */
  readonly #loaded = new Set<string>()
  /** The directories that some of them lack, until it was told that they have come. */
  #missing = new Set<string>()
  #watchers = new Map<string, { look?(): void; close(): void }>()
  #timer: NodeJS.Timeout | undefined
  #first = ''
  #polls: (why: string) => void

  /** `changed` gets the first path of each group of changes. `polls` gets the reason if the kernel does not tell of all. */
  constructor(changed: (path: string) => void, polls: (why: string) => void = () => {}) {
    this.#changed = changed
    this.#polls = polls
  }

  /** From now on only these count, and those of `loaded` as with `add`. No change is missed meanwhile. */
  begin(wishes: WatchWishes, loaded: Iterable<Iterable<string>> = []): void {
    const [before, missed] = [this.#watchers, this.#missing]
    this.#watchers = new Map()
    this.#missing = new Set()
    this.#wishes = wishes
    this.#files = new Set(wishes.files.flatMap(wayTo))
    this.#loaded.clear()
    for (const file of this.#files) this.#watch(dirname(file))
    for (const directory of wishes.directories) this.#watchTree(directory)
    for (const files of loaded) this.add(files)
    // The new watchers cannot know what has come just before they began.
    for (const directory of missed) this.#noteIfCome(directory)
    for (const watcher of before.values()) {
      watcher.look?.()
      watcher.close()
    }
  }

  /**
   * These files count from now on, also if they are not there yet. If one only goes, that is no change: programs write
   * modules, load them and remove them.
   */
  add(files: Iterable<string>): void {
    for (const file of files) {
      this.#loaded.add(file)
      let directory = dirname(file)
      let first: string | undefined
      for (let missing = 0; missing < mostMissing && !existsSync(directory); missing++) {
        first = directory
        directory = dirname(directory)
      }
      this.#watch(directory)
      if (first === undefined) continue
      this.#missing.add(first)
      this.#noteIfCome(first)
    }
  }

  /** Reports a file, as if its change had been seen. */
  note(path: string): void {
    if (this.#timer === undefined) this.#first = path
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => {
      this.#timer = undefined
      this.#changed(this.#first)
    }, quiet)
  }

  /** How many directories are watched. */
  get directories(): number {
    return this.#watchers.size
  }

  /** Stops watching. What was not reported yet never is. */
  close(): void {
    clearTimeout(this.#timer)
    for (const watcher of this.#watchers.values()) watcher.close()
    this.#watchers.clear()
  }

  #watchTree(directory: string): void {
    if (this.#watchers.size >= mostDirectories) return
    this.#watch(directory)
    try {
      for (const entry of readdirSync(directory, { withFileTypes: true })) {
        if (entry.isDirectory() && !isLeftOut(entry.name)) {
          this.#watchTree(join(directory, entry.name))
        }
      }
    } catch {
      // It is a file, or it is gone.
      this.#forget(directory)
    }
  }

  #watch(directory: string): void {
    if (this.#watchers.has(directory) || this.#watchers.size >= mostDirectories) return
    const onEvent = (name: string | null) => this.#onEvent(directory, name)
    let why: string | undefined = `${directory} is on a network file system`
    try {
      if (!isRemote(directory)) {
        const watcher = watch(directory, (_, name) => onEvent(name))
        watcher.on('error', () => this.#forget(directory))
        this.#watchers.set(directory, watcher)
        return
      }
    } catch (error) {
      why = spent[(error as NodeJS.ErrnoException).code ?? '']
      // If the directory is gone, or may not be read, development can go on without it.
      if (why === undefined) return
    }
    this.#watchers.set(directory, poll(directory, onEvent))
    this.#polls(why)
    // Once is enough.
    this.#polls = () => {}
  }

  #onEvent(directory: string, name: string | null): void {
    const path = name === null ? directory : join(directory, name)
    if (this.#missing.has(path)) this.#noteIfCome(path)
    if (!this.#counts(path)) return
    // It may be a new directory.
    if (this.#isBelow(path)) this.#watchTree(path)
    this.note(path)
  }

  #noteIfCome(directory: string): void {
    if (!existsSync(directory)) return
    this.#missing.delete(directory)
    this.note(directory)
  }

  #counts(path: string): boolean {
    if (this.#files.has(path)) return true
    if (this.#loaded.has(path)) return existsSync(path)
    return this.#isBelow(path) && !this.#wishes.except.includes(path)
  }

  #isBelow(path: string): boolean {
    return this.#wishes.directories.some((directory) => {
      const isBelow = path.startsWith(directory + sep)
      return isBelow && !path.slice(directory.length).split(sep).some(isLeftOut)
    })
  }

  #forget(directory: string): void {
    this.#watchers.get(directory)?.close()
    this.#watchers.delete(directory)
  }
}

function isLeftOut(name: string): boolean {
  return name === 'node_modules' || basename(name).startsWith('.')
}

/** How many symbolic links Linux follows in one path. */
const mostLinks = 40

/**
 * A path, the symbolic links on the way, and the file itself. A deploy may switch one of the links: `current` in
 * /srv/shop/current/handler.js, or `..data` in a volume of Kubernetes.
 */
export function wayTo(path: string): string[] {
  const way = [path]
  let rest = path
  /** How much of it was looked at. */
  let end = 0
  for (let links = 0; end < rest.length && links < mostLinks; ) {
    const next = rest.indexOf(sep, end + 1)
    end = next === -1 ? rest.length : next
    const link = rest.slice(0, end)
    try {
      rest = resolve(dirname(link), readlinkSync(link), `.${rest.slice(end)}`)
      way.push(link, rest)
      links++
      end = 0
    } catch {
      // It is no link, or not there at the moment.
    }
  }
  return [...new Set(way)]
}
