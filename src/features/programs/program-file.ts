/**
 * Checks the entry script before Node.js loads it, so that the user gets one sentence instead of a
 * stack trace of the module loader.
 */

import { closeSync, existsSync, openSync, readSync, realpathSync } from 'node:fs'
import { createRequire } from 'node:module'
import { resolveDirectories } from '../../directory.js'
import { reasonOf } from '../../errors.js'
import { isDirectory, whyUnreadable } from '../../system/files/unreadable.js'

const { resolve } = createRequire(import.meta.url)

/** The real path of the `tsx` command. */
const tsx = /\/tsx\/dist\/cli\.[cm]js$/

/**
 * The shebang of a script that Node.js cannot run. pnpm and yarn put such scripts in
 * node_modules/.bin.
 */
const otherLanguage = /^#!.*?\b((?:ba|da|z|k|fi)?sh|python[\d.]*|perl|ruby|php)\b/

function beginningOf(path: string): string {
  const fd = openSync(path, 'r')
  try {
    const bytes = Buffer.alloc(128)
    return bytes.toString('latin1', 0, readSync(fd, bytes))
  } finally {
    closeSync(fd)
  }
}

/** Node.js flags that preload a module or a loader. */
const loading = /^(-r|--require|--import|--(experimental-)?loader)(=|$)/

/**
 * Returns why the program cannot run, or undefined if it can. As with `node`, the path may omit
 * `.js` or name a directory. The check is skipped if `flags` preload a module, which may resolve
 * the path in its own way.
 */
export function whyNoProgram(path: string, flags: readonly string[]): string | undefined {
  if (flags.some((flag) => loading.test(flag))) return undefined
  let real = path
  try {
    // Resolve symlinks first, because `require.resolve` would cache their targets.
    real = existsSync(path) ? realpathSync.native(path) : resolveDirectories(path)
    const program = resolve(real)
    // It also caches which file a directory or an extensionless path resolved to. Leave a stale
    // result to the kid.
    if (program !== real && !existsSync(program)) return undefined
    // tsx calls `listen()` itself, for its own IPC socket, so it would look like a server.
    if (tsx.test(program)) {
      return `${path} runs scripts in a child process, where preforkd cannot serve them: use preforkd --import=tsx server.ts`
    }
    const other = otherLanguage.exec(beginningOf(program))?.[1]
    return other === undefined
      ? undefined
      : `${path} is a ${other} script, not a Node.js script: pass the file that it runs, which is listed under "bin" in its package.json`
  } catch (error) {
    const unreadable = whyUnreadable(path)
    if (unreadable !== undefined && unreadable !== isDirectory) return `${path} ${unreadable}`
    const why = reasonOf(error)
    const isEmpty = why === `Cannot find module '${real}'`
    return isEmpty
      ? `${path} is a directory without an entry point`
      : `${path} cannot be run: ${why}`
  }
}
