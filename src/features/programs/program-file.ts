/** Finds out whether Node.js can run what was given as a program. Used before that: its own error is a trace of its insides. */

import { closeSync, existsSync, openSync, readSync, realpathSync } from 'node:fs'
import { createRequire } from 'node:module'
import { resolveDirectories } from '../../directory.js'
import { reasonOf } from '../../errors.js'
import { isDirectory, whyUnreadable } from '../../system/files/unreadable.js'

const { resolve } = createRequire(import.meta.url)

/** The command `tsx`, where the links to it lead. */
const tsx = /\/tsx\/dist\/cli\.[cm]js$/

/** The first line of a script that Node.js cannot run. pnpm and yarn write such scripts into node_modules/.bin. */
const otherLanguage = /^#!.*?\b((?:ba|da|z|k|fi)?sh|python[\d.]*|perl|ruby|php)\b/

/** The first bytes of a file. */
function beginningOf(path: string): string {
  const fd = openSync(path, 'r')
  try {
    const bytes = Buffer.alloc(128)
    return bytes.toString('latin1', 0, readSync(fd, bytes))
  } finally {
    closeSync(fd)
  }
}

/** Flags that load something before the program. */
const loading = /^(-r|--require|--import|--(experimental-)?loader)(=|$)/

/**
 * The reason as a sentence; undefined if there is a program. As for `node`, its path may lack `.js` or be a directory. `flags`
 * are those of Node.js for it. What they load may find the program in its own way, so then nothing is said.
 */
export function whyNoProgram(path: string, flags: readonly string[]): string | undefined {
  if (flags.some((flag) => loading.test(flag))) return undefined
  let real = path
  try {
    // `resolve` caches where symlinks pointed, so it gets none.
    real = existsSync(path) ? realpathSync.native(path) : resolveDirectories(path)
    const program = resolve(real)
    // It also caches which file a directory or a name without `.js` meant. The kid will find out.
    if (program !== real && !existsSync(program)) return undefined
    // It listens itself too, at a socket for its own use.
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
