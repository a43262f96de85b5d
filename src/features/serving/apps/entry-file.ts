/**
 * Checks the entry script before Node.js loads it, so that the user gets one sentence instead of a
 * stack trace of the module loader.
 */

import { closeSync, existsSync, openSync, readSync, realpathSync } from 'node:fs'
import { createRequire } from 'node:module'
import { resolveDirectorySymlinks } from '../../../common/directory.js'
import { firstLineOfError } from '../../../common/errors.js'
import { isPreloadFlag } from '../../../options/node-flags.js'
import { explainUnreadableFile, isDirectoryMessage } from '../../../system/files/unreadable.js'

const { resolve } = createRequire(import.meta.url)

/** The real path of the `tsx` command. */
const tsxCliPattern = /\/tsx\/dist\/cli\.[cm]js$/

/**
 * The shebang of a script that Node.js cannot run. pnpm and yarn put such scripts in
 * node_modules/.bin.
 */
const nonNodeShebangPattern = /^#!.*?\b((?:ba|da|z|k|fi)?sh|python[\d.]*|perl|ruby|php)\b/

function readFileStart(path: string): string {
  const fd = openSync(path, 'r')
  try {
    const bytes = Buffer.alloc(128)
    return bytes.toString('latin1', 0, readSync(fd, bytes))
  } finally {
    closeSync(fd)
  }
}

/**
 * Returns why the app cannot run, or undefined if it can. As with `node`, the path may omit
 * `.js` or name a directory. The check is skipped if `flags` preload a module, which may resolve
 * the path in its own way.
 */
export function checkAppEntryFile(path: string, flags: readonly string[]): string | undefined {
  if (flags.some(isPreloadFlag)) return undefined
  let realPath = path
  try {
    // Resolve symlinks first, because `require.resolve` would cache their targets.
    realPath = existsSync(path) ? realpathSync.native(path) : resolveDirectorySymlinks(path)
    const entryPath = resolve(realPath)
    // It also caches which file a directory or an extensionless path resolved to. Leave a stale
    // result to the kid.
    if (entryPath !== realPath && !existsSync(entryPath)) return undefined
    // tsx calls `listen()` itself, for its own IPC socket, so it would look like a server.
    if (tsxCliPattern.test(entryPath)) {
      return `${path} runs scripts in a child process, where preforkd cannot serve them: use preforkd --import=tsx server.ts`
    }
    const language = nonNodeShebangPattern.exec(readFileStart(entryPath))?.[1]
    return language === undefined
      ? undefined
      : `${path} is a ${language} script, not a Node.js script: pass the file that it runs, which is listed under "bin" in its package.json`
  } catch (error) {
    const unreadableReason = explainUnreadableFile(path)
    if (unreadableReason !== undefined && unreadableReason !== isDirectoryMessage)
      return `${path} ${unreadableReason}`
    const reason = firstLineOfError(error)
    const isEmpty = reason === `Cannot find module '${realPath}'`
    return isEmpty
      ? `${path} is a directory without an entry point`
      : `${path} cannot be run: ${reason}`
  }
}
