/** Gives lines a priority in systemd's journal, so that `journalctl -p err` finds the errors. */

import { fstatSync } from 'node:fs'

/** journald removes these from the start of a line. See sd-daemon(3). */
export const priorityPrefixes = { crit: '<2>', err: '<3>', warning: '<4>' } as const

/** JOURNAL_STREAM alone is not enough, because a process with redirected output inherits it too. */
export function isJournalStream(fd: number): boolean {
  const { JOURNAL_STREAM } = process.env
  if (JOURNAL_STREAM === undefined) return false
  try {
    const { dev, ino } = fstatSync(fd, { bigint: true })
    return JOURNAL_STREAM === `${dev}:${ino}`
  } catch {
    // An embedding program has closed it.
    return false
  }
}

/** Prints one or more lines to stderr. In the journal, they have the priority `err`. */
export function writeErrorLines(text: string): void {
  const prefix = isJournalStream(2) ? priorityPrefixes.err : ''
  process.stderr.write(`${prefix}${text.replaceAll('\n', `\n${prefix}`)}\n`)
}
