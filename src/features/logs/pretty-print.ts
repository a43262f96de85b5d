/**
 * Pretty-prints log lines for a terminal: time, source and message. Everywhere else, log lines are
 * JSON.
 */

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

/** Formats one line, including its newline. `line` is pino's JSON record. */
export function prettyPrint(line: Record<string, unknown>, hasColours: boolean): string {
  const { time, level = 30, msg, kid, stream, err } = line
  const clockTime = new Date(Number(time)).toTimeString().slice(0, 8)
  // Prefix a kid's output with its number, so that it cannot be mistaken for the parent's.
  const text = stream === undefined ? String(msg) : `kid ${kid} | ${msg}`
  const stack = (err as { stack?: string } | undefined)?.stack
  const message = stack === undefined ? text : `${text}\n${stack}`
  const [, colour, prefix] = levelStyles.find(([minLevel]) => Number(level) >= minLevel) ?? []
  if (!hasColours) return `${clockTime} ${stream === undefined ? prefix : ''}${message}\n`
  return `\x1b[2m${clockTime}\x1b[0m \x1b[${colour}m${text.startsWith('ready: ') ? linkAddresses(message) : message}\x1b[0m\n`
}

/** Wraps addresses in OSC 8 hyperlinks, which terminals make clickable. */
function linkAddresses(text: string): string {
  return text.replace(LISTEN_ADDRESS_PATTERN, (address, host: string, port: string) => {
    const url = `http://${wildcardHosts.has(host) ? 'localhost' : host}:${port}`
    return `\x1b]8;;${url}\x1b\\${address}\x1b]8;;\x1b\\`
  })
}
