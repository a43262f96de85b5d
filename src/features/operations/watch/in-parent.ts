/** Reloads when a file changes (`--watch`). */

import { dirname, join } from 'node:path'
import { workingDirectory } from '../../../common/directory.js'
import { filesCreatedByParent, type Options } from '../../../options/registry.js'
import { usesBuiltinKid } from '../../../options/serve-target.js'
import { escapeInvisibleCharacters } from '../../../parent/kids/kid-output.js'
import type { ParentFeature } from '../../../parent/loop/features.js'
import { withErrorLogging } from '../../../parent/reporting/error-logging.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import { isStopping } from '../../../parent/server/states.js'
import type { LoadedFile } from '../../../protocol/notifications.js'
import { openFilesOf } from '../../../system/processes/proc.js'
import { FileWatcher } from './file-watcher.js'
import { fileVersion, reportDependenciesVariable } from './loaded-files.js'

/** The most files to track per generation, because kids could report any number. */
const maxFilesPerGeneration = 10_000

export function watchFiles(server: ServerView): ParentFeature {
  /** The files that each generation's kids have loaded or failed to find. */
  const loadedByGeneration = new Map<number, Set<string>>()
  let watcher: FileWatcher | undefined
  /** The files that kids have loaded before there was a watcher, as during an upgrade. */
  const uncheckedFiles = new Map<string, LoadedFile>()
  let isUpgrade = false

  const onPollingFallback = (reason: string) =>
    server.log.warn(
      { event: 'watch.polling' },
      `--watch looks for changes only once a second: ${reason}`,
    )
  const onLimitReached = (directory: string) =>
    server.log.warn(
      { event: 'watch.limit_reached' },
      `--watch has too many directories, and leaves out ${escapeInvisibleCharacters(directory)} and later ones: name a smaller directory`,
    )
  const onChange = (path: string) => {
    // The path comes from a kid, so it may contain anything.
    server.log.info(
      { event: 'watch.file_changed' },
      `${escapeInvisibleCharacters(path)} has changed`,
    )
    // A reload waits for the start before it, which never ends for an app without a port.
    if (isInFirstStart(server)) server.park()
    // Force the reload, because a developer wants to see the change at once, errors included. A
    // failure is logged.
    void server.service?.reload({ force: true }).catch(() => {})
  }

  /** Updates the watched files for the current options. Only a service reloads by itself. */
  const startWatching = (withNamedPaths: boolean) => {
    const { options, parent, state, service } = server
    if (isStopping(state) || parent === undefined || service === undefined) return
    if (options.watch === undefined) {
      watcher?.close()
      watcher = undefined
      return
    }
    const { serves } = options
    const added = withNamedPaths ? options.watch : []
    const servedPaths = serves.kind === 'handler' || serves.kind === 'app' ? [serves.path] : []
    const writtenPaths = filesCreatedByParent(options).flatMap(({ path }) => [path, `${path}.old`])
    // stdout and stderr may be redirected to files too.
    const outputs = openFilesOf('self').filter(([fd]) => fd === 1 || fd === 2)
    const targets = {
      directories: added,
      files: [
        ...servedPaths,
        ...added,
        ...service.configFiles(),
        ...listDotenvFiles(options, servedPaths),
      ],
      ignoredFiles: [...writtenPaths, ...outputs.map(([, file]) => file)],
    }
    // Also watch the latest generation's files: if it failed, those are the ones that will be
    // fixed.
    const { current, last } = parent.state.generations
    for (const loadedGeneration of loadedByGeneration.keys())
      if (loadedGeneration !== current && loadedGeneration !== last)
        loadedByGeneration.delete(loadedGeneration)
    watcher ??= new FileWatcher(onChange, onPollingFallback, onLimitReached)
    watcher.startWatching(targets, loadedByGeneration.values())
    for (const file of uncheckedFiles.values()) reportIfChanged(watcher, file)
    uncheckedFiles.clear()
  }
  const updateWatchedFiles = () => startWatching(true)

  const onFileLoaded = (generation: number, file: LoadedFile) => {
    const knownFiles = loadedByGeneration.get(generation) ?? new Set()
    loadedByGeneration.set(generation, knownFiles)
    if (knownFiles.has(file.path) || knownFiles.size >= maxFilesPerGeneration) return
    knownFiles.add(file.path)
    watcher?.addLoadedFiles([file.path])
    if (watcher === undefined) uncheckedFiles.set(file.path, file)
    else reportIfChanged(watcher, file)
  }

  server
    .on('reload', updateWatchedFiles)
    .on('reloadFailed', updateWatchedFiles)
    .on('startFailed', updateWatchedFiles)
    .on('slowStart', () => {
      // An app without a port never comes up.
      if (!isUpgrade && isInFirstStart(server)) updateWatchedFiles()
    })
  return {
    createKidResource({ options, identifiers }) {
      if (options.watch === undefined || !usesBuiltinKid(options.serves)) return undefined
      const fileLoaded = withErrorLogging(server.log, 'watching loaded files', (file: LoadedFile) =>
        onFileLoaded(identifiers.generation, file),
      )
      return {
        notificationHandlers: { fileLoaded },
        // Node.js reads this variable before any kid code runs. The kid then hides it from the
        // handler.
        env: () => ({ [reportDependenciesVariable]: '1' }),
      }
    },
    async open(handover) {
      isUpgrade = handover !== undefined
    },
    /**
     * A new parent must not reload before it has taken over. The paths that the user has named are
     * left for later, because a starting app may write there, as when it seeds its database.
     */
    beforeFirstSpawn() {
      if (!isUpgrade) startWatching(false)
    },
    onReady: updateWatchedFiles,
    close: () => void watcher?.close(),
  }
}

/** Whether a kid is starting, and none has ever been up. */
function isInFirstStart({ parent }: ServerView): boolean {
  if (parent === undefined || parent.state.pool.hasEverBeenUp) return false
  return [...parent.state.kids.values()].some(({ stage }) => stage === 'pending')
}

/** A file may have changed after the kid read it, e.g. in the middle of a git checkout. */
function reportIfChanged(watcher: FileWatcher, { path, version }: LoadedFile): void {
  const currentVersion = fileVersion(path)
  if (currentVersion && version !== undefined && currentVersion !== version)
    watcher.reportChange(path)
}

/**
 * The files that dotenv and the frameworks read by convention, in the kids' working directory or
 * beside the app. They are not loaded as modules, so no kid reports them.
 */
function listDotenvFiles({ chdir, env }: Options, servedPaths: readonly string[]): string[] {
  const mode = env.NODE_ENV || process.env.NODE_ENV || 'development'
  const names = ['.env', '.env.local', `.env.${mode}`, `.env.${mode}.local`]
  const directories = [chdir ?? workingDirectory() ?? [], servedPaths.map(dirname)].flat()
  return directories.flatMap((directory) => names.map((name) => join(directory, name)))
}
