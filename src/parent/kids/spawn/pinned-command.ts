/** Pins the paths of executables and scripts in a `program`, `kid` or `server` command. */

import { resolve } from 'node:path'
import { tryStat } from '../../../common/directory.js'
import type { Command } from '../../../options/serves.js'
import type { Pin } from './pinned-paths.js'

/** A word of a shell command, with its quotes. */
const shellWord = /(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|[^\s'"\\])+/gs
/** A word that the shell does not expand. One of the capture groups holds its text. */
const literalWord = /^(?:([\w./@+-]+)|'([^']*)'|"([^"$`\\]*)")$/
/** System symlinks, which a deploy never switches. */
const systemPath = /^\/(s?bin|proc|dev)\//
const scriptName = /\.([cm]?[jt]s|py|rb|pl|php|lua|sh|jar)$/

/**
 * Pins the words that name an executable or a script. Other paths may be data, and are left alone.
 */
export function pinCommand(command: Command, cwd: string, pin: Pin): Command {
  const changesDirectory = typeof command === 'string' && /\bcd\s/.test(command)
  const pinWord = (word: string): string => {
    if (!(changesDirectory ? word.startsWith('/') : word.includes('/'))) return word
    const path = resolve(cwd, word)
    const pinned = isCode(path) ? pin(path) : path
    return pinned === path ? word : pinned
  }
  if (typeof command !== 'string') return command.map(pinWord)
  return command.replace(shellWord, (word) => {
    const text = literalWord.exec(word)?.slice(1).join('') ?? ''
    const pinned = pinWord(text)
    return pinned === text ? word : `'${pinned.replaceAll("'", "'\\''")}'`
  })
}

function isCode(path: string): boolean {
  const stats = systemPath.test(path) ? undefined : tryStat(path)
  return stats?.isFile() === true && ((stats.mode & 0o111) !== 0 || scriptName.test(path))
}
