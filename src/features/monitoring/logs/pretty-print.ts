/**
 * Pretty-prints log lines for a terminal: time, source and message. Everywhere else, log lines are
 * JSON.
 */

import type { JsonObject } from '../../../parent/reporting/json-object.js'
import type { LogOptions } from '../../../parent/reporting/log.js'
import { formatRecordLines } from './record-text.js'

/**
 * The style of each pino level: errors red, warnings yellow, debug lines dim. Without colour, a
 * prefix shows the severity.
 */
const levelStyles: readonly (readonly [level: number, colour: number, word: string])[] = [
  [50, 31, 'error: '],
  [40, 33, 'warning: '],
  [30, 0, ''],
  [0, 2, ''],
]

/** Matches the listen addresses in the `ready:` line. */
const LISTEN_ADDRESS_PATTERN = /(?<= on |, )(\[[\da-f:]+\]|[\d.]+):(\d+)/g
const wildcardHosts = new Set(['0.0.0.0', '[::]'])

type ServerOptions = Pick<LogOptions, 'name' | 'serves' | 'listen'>

/** Formats one line, including its newline. `line` is pino's JSON record. */
export function prettyPrint(
  line: JsonObject,
  hasColours: boolean,
  options: ServerOptions = {},
): string {
  const hasServerName = options.name !== undefined
  const { time, level, stream } = line
  const clockTime = new Date(typeof time === 'number' ? time : Date.now())
    .toTimeString()
    .slice(0, 8)
  const lines = formatRecordLines(line, { colors: hasColours ? 'keep' : 'strip', hasServerName })
  const levelNumber = typeof level === 'number' ? level : 30
  const [, colour = 0, prefix = ''] = levelStyles.find(([min]) => levelNumber >= min) ?? []
  // Each line of a kid's record stands alone, like the lines of its plain output.
  const texts = stream === undefined ? [lines.join('\n')] : lines
  const format = (text: string) =>
    hasColours
      ? `\x1b[2m${clockTime}\x1b[0m \x1b[${colour}m${text.startsWith('ready: ') && mayServePlainHttp(options) ? hyperlinkAddresses(text) : text}\x1b[0m\n`
      : `${clockTime} ${stream === undefined ? prefix : ''}${text}\n`
  return texts.map(format).join('')
}

/** The parent does not know the protocol of an `app` or a `server`, but it is usually HTTP. */
function mayServePlainHttp({ serves, listen }: ServerOptions): boolean {
  if (listen?.some(({ tls }) => tls)) return false
  if (serves?.kind === 'handler') return serves.protocol === 'http'
  return serves?.kind !== 'program' && serves?.kind !== 'kid'
}

/** Wraps addresses in OSC 8 hyperlinks, which terminals make clickable. */
function hyperlinkAddresses(text: string): string {
  return text.replace(LISTEN_ADDRESS_PATTERN, (address, host: string, port: string) => {
    const url = `http://${wildcardHosts.has(host) ? 'localhost' : host}:${port}`
    return `\x1b]8;;${url}\x1b\\${address}\x1b]8;;\x1b\\`
  })
}
