/** Reloads when a file changes (`--watch`). */

import { ownFilesOf } from '../../options/registry.js'
import { isOwn } from '../../options/serves.js'
import { escapeUnseen } from '../../parent/kids/kid-output.js'
import { linesOfKid } from '../../parent/kids/line-pipe.js'
import { attachToServers } from '../../parent/server/preforker.js'
import { openFilesOf } from '../../system/processes/proc.js'
import { parseLoaded, reportsName, versionOf } from './loaded-files.js'
import { Watching } from './watching.js'

/** The most files to track per generation, because kids could report any number. */
const mostFiles = 10_000

attachToServers((server) => {
  /** The files that each generation's kids have loaded or failed to find. */
  const loaded = new Map<number, Set<string>>()
  let watching: Watching | undefined

  const polls = (why: string) =>
    server.log.warn(`--watch looks for changes only once a second: ${why}`)
  const changed = (path: string) => {
    // The path comes from a kid, so it may contain anything.
    server.log.info(`${escapeUnseen(path)} has changed`)
    // Force the reload, because a developer wants to see the change at once, errors included. A
    // failure is logged.
    void server.service?.reload({ force: true }).catch(() => {})
  }

  /** Updates the watched files for the current options. Only a service reloads by itself. */
  const update = () => {
    const { options, parent, isEnding, service } = server
    if (isEnding || parent === undefined || service === undefined) return
    if (options.watch === undefined) {
      watching?.close()
      watching = undefined
      return
    }
    const { serves, watch: added } = options
    const served = serves.kind === 'handler' || serves.kind === 'app' ? [serves.path] : []
    const written = ownFilesOf(options).flatMap(({ path }) => [path, `${path}.old`])
    // stdout and stderr may be redirected to files too.
    const outputs = openFilesOf('self').filter(([fd]) => fd === 1 || fd === 2)
    const wishes = {
      directories: added,
      files: [...served, ...added, ...service.files()],
      except: [...written, ...outputs.map(([, file]) => file)],
    }
    // Also watch the latest generation's files: if it failed, those are the ones that will be
    // fixed.
    const { current, last } = parent.state.generations
    for (const each of loaded.keys()) if (each !== current && each !== last) loaded.delete(each)
    watching ??= new Watching(changed, polls)
    watching.begin(wishes, loaded.values())
  }

  const hear = (generation: number, lines: string) => {
    const known = loaded.get(generation) ?? new Set()
    loaded.set(generation, known)
    for (const line of lines.split('\n')) {
      const file = parseLoaded(line)
      if (file === undefined || known.has(file.path) || known.size >= mostFiles) continue
      known.add(file.path)
      watching?.add([file.path])
      // The file may have changed after the kid read it, e.g. in the middle of a git checkout.
      const now = versionOf(file.path)
      if (now && file.version !== undefined && now !== file.version) watching?.note(file.path)
    }
  }

  server.on('reload', update).on('reloadFailed', update)
  return {
    forKid({ options, numbers }, _, open) {
      if (options.watch === undefined || !isOwn(options.serves)) return undefined
      return {
        ...linesOfKid('loadedFd', (lines) => hear(numbers.generation, lines), open),
        // Node.js reads this variable before any kid code runs. The kid then hides it from the
        // handler.
        env: () => ({ [reportsName]: '1' }),
      }
    },
    /** Start watching once the server is ready. */
    ready: update,
    close: () => void watching?.close(),
  }
})
