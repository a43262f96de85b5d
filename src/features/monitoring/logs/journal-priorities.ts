/** Passes the level of each log line on to systemd's journal. */

import type { DestinationStream } from 'pino'
import { isJournalStream, priorityPrefixes } from '../../../system/processes/journal.js'

/** pino writes the level first. With `logSeverity` it is a name. */
const levelPattern = /^\{"level":"?(\w+)/

/** Lower levels keep the unit's `SyslogLevel=`, because journald may be set to drop `debug`. */
const prefixesByLevel: ReadonlyMap<string | undefined, string> = new Map([
  ['40', priorityPrefixes.warning],
  ['warn', priorityPrefixes.warning],
  ['50', priorityPrefixes.err],
  ['error', priorityPrefixes.err],
  ['60', priorityPrefixes.crit],
  ['fatal', priorityPrefixes.crit],
])

/** `destination` writes to `fd`. It is returned unchanged unless that is the journal. */
export function addJournalPriorities(
  destination: DestinationStream,
  fd: number,
): DestinationStream {
  if (!isJournalStream(fd)) return destination
  return {
    write(line) {
      const level = levelPattern.exec(line)?.[1]
      destination.write((prefixesByLevel.get(level) ?? '') + line)
    },
  }
}
