/** The command line of `preforkd logs`. */

import { Command } from 'commander'
import { throwUsageErrorIf } from '../../common/errors.js'
import { parseDuration } from '../../options/durations.js'
import { throwInvalidValue } from '../../options/option-kinds.js'
import type { ServerSelector } from '../ctl/discovery.js'
import { parseCommand } from '../flags.js'
import { levelsByName } from './entries.js'

const defaultLineCount = 40

export interface LogsRequest {
  readonly selector: ServerSelector
  readonly follow: boolean
  readonly json: boolean
  readonly maxLines: number
  /** Epoch milliseconds. */
  readonly sinceEpochMs: number
  readonly minLevel: number
}

/**
 * Returns the help text if that was requested.
 * @throws UsageError
 */
export function parseLogsFlags(argv: readonly string[], now: number): LogsRequest | string {
  const command = new Command('preforkd logs')
    .description("Print the last lines of a server's log, also after it has stopped or crashed.")
    .usage('[NAME] [options]')
    .argument('[NAME]', "The server's name (default: the servers of this directory, or else all).")
    .option('-f, --follow', 'Keep printing new lines, until Ctrl-C.')
    .option('-n, --lines <N>', `How many lines (default: ${defaultLineCount}; all with --since).`)
    .option('--since <TIME>', 'Omit older lines: 10m, 2d, 14:30 or "2026-01-31 14:30".')
    .option('--level <LEVEL>', 'Omit lines below trace, debug, info, warn, error or fatal.')
    .option('--json', 'Print one JSON object per line.')
    .option('--name <NAME>', 'Select the server by name.')
    .option('--pid <PID>', 'Select a running server by the pid of its parent.')
    .option('--control <FILE>', 'Select a running server by its control socket.')
  const helpText = parseCommand(command, argv)
  if (helpText !== undefined) return helpText
  const { follow = false, json = false, lines, since, level, ...selector } = command.opts()
  const [name = selector.name] = command.args
  throwUsageErrorIf(
    name !== (selector.name ?? name),
    `logs takes one name, not ${name} and ${selector.name}`,
  )
  if (lines !== undefined && !/^\d+$/.test(lines))
    throwInvalidValue('--lines', 'a whole number', lines)
  return {
    selector: name === undefined ? selector : { ...selector, name },
    follow,
    json,
    maxLines: Number(lines ?? (since === undefined ? defaultLineCount : Infinity)),
    sinceEpochMs: since === undefined ? 0 : parseSince(since.trim(), now),
    minLevel: level === undefined ? 0 : parseLevel(level),
  }
}

function parseLevel(text: string): number {
  const name = text.toLowerCase().replace(/^warning$/, 'warn')
  if (Object.hasOwn(levelsByName, name)) return levelsByName[name] as number
  return throwInvalidValue('--level', `one of ${Object.keys(levelsByName).join(', ')}`, text)
}

/** Dates and times are local, like those in the output, unless they have a zone. */
function parseSince(text: string, now: number): number {
  if (/^[\d.]+ *[a-z]/i.test(text)) return now - parseDuration(text.replace(/ ago$/, ''), '--since')
  let time = Number.NaN
  if (/^\d{4}-\d\d-\d\d$/.test(text)) time = Date.parse(`${text}T00:00`)
  else if (/^\d{4}-\d\d-\d\d[T ]/.test(text)) time = Date.parse(text.replace(' ', 'T'))
  else if (/^\d\d?:\d\d(:\d\d)?$/.test(text)) {
    const date = new Date(`${new Date(now).toDateString()} ${text}`)
    // Just after midnight, 23:50 means yesterday.
    time = date.getTime() > now ? date.setDate(date.getDate() - 1) : date.getTime()
  }
  if (!Number.isNaN(time)) return time
  return throwInvalidValue(
    '--since',
    'a duration or a time, such as 10m, 14:30 or 2026-01-31',
    text,
  )
}
