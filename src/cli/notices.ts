/** Prints a command's remarks and warnings. */

import { escapeInvisibleCharacters } from '../parent/kids/sanitize.js'

/** On stderr, so that it also shows with `--json`. Escaped, because a server may have sent it. */
export function printNotice(text: string): void {
  process.stderr.write(`preforkd: ${escapeInvisibleCharacters(text)}\n`)
}
