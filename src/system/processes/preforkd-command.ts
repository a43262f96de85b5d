/**
 * The command that starts this program again, for a daemon, an upgrade or a server of a list. Its
 * paths are kept as the user gave them, so that they follow a deploy or a new Node.js.
 */

import { existsSync } from 'node:fs'
import { delimiter, dirname, isAbsolute, join } from 'node:path'
import { absolutePath, isSameFile, toLogicalPath } from '../../common/directory.js'
import { UsageError } from '../../common/errors.js'
import { withoutPnpmVersion } from '../../common/pnpm-paths.js'
import { nodeExecutable, runningExecutable } from './start-process.js'
import { findUsersWithWriteAccess } from './write-access.js'

export interface PreforkdCommand {
  readonly nodePath: string
  readonly scriptPath: string
}

// Found when this module loads, while the symlinks still lead to the running files.
const startedScript = toLogicalPath(process.argv[1] ?? '')
const invokedScript = withoutPnpmVersion(startedScript, absolutePath('.'))
/** `process.execPath` has its symlinks resolved. */
const invokedNode = listCandidates(process.argv0, process.env.PATH).find((path) =>
  isSameFile(path, process.execPath),
)

/** The paths that a shell would try for a command. */
function listCandidates(command: string, searchPath = ''): string[] {
  if (command.includes('/')) return [absolutePath(command)]
  const directories = searchPath.split(delimiter).filter(isAbsolute)
  return directories.map((directory) => join(directory, command))
}

/** A path that is gone, or that root must not follow, is replaced by the one that is running. */
export function resolvePreforkdCommand(): PreforkdCommand {
  const isUsable = (path: string, runningPath: string) =>
    existsSync(path) && findNewUserWithWriteAccess(path, runningPath) === undefined
  return {
    nodePath:
      invokedNode && isUsable(invokedNode, process.execPath) ? invokedNode : nodeExecutable(),
    scriptPath: isUsable(invokedScript, startedScript) ? invokedScript : startedScript,
  }
}

/** A warning if the only Node.js left is the running binary, whose file has been deleted. */
export function describeRemovedNode(): string[] {
  if (resolvePreforkdCommand().nodePath !== runningExecutable) return []
  const path = process.execPath.replace(/ \(deleted\)$/, '')
  return [`${path} has been removed, so the new parent uses the running copy of that Node.js`]
}

/**
 * Like `resolvePreforkdCommand`, with another Node.js. nvm keeps global packages inside each
 * Node.js, so such a script is taken from the new one if it is there too.
 * @throws UsageError if root must not run these files
 */
export function resolveCommandForNode(nodePath: string): PreforkdCommand {
  const own = resolvePreforkdCommand()
  const prefixOf = (path: string) => join(dirname(dirname(path)), '/')
  const oldPrefix = prefixOf(invokedNode ?? process.execPath)
  const movedScript = join(prefixOf(nodePath), own.scriptPath.slice(oldPrefix.length))
  const hasMoved = own.scriptPath.startsWith(oldPrefix) && existsSync(movedScript)
  const scriptPath = hasMoved ? movedScript : own.scriptPath
  assertNotWritableByNewUser(nodePath, process.execPath)
  assertNotWritableByNewUser(scriptPath, startedScript)
  return { nodePath, scriptPath }
}

function assertNotWritableByNewUser(path: string, runningPath: string): void {
  const writer = findNewUserWithWriteAccess(path, runningPath)
  if (writer !== undefined) {
    throw new UsageError(`the parent runs as root, and ${writer} could replace ${path}`)
  }
}

/** For root: somebody who could replace `path`, but not the file that root is running already. */
function findNewUserWithWriteAccess(path: string, runningPath: string): string | undefined {
  if (process.geteuid?.() !== 0 || path === runningPath) return undefined
  const knownWriters = findUsersWithWriteAccess(runningPath)
  return [...findUsersWithWriteAccess(path)].find((writer) => !knownWriters.has(writer))
}
