/** Makes text from a kid or a client safe to show on a terminal and in the log. */

/** An ANSI SGR sequence: it sets colors and styles, and cannot move the cursor. */
const colorSequencePattern = String.raw`\x1b\[[\d;:]{0,64}m`
/** The flags of England, Scotland and Wales are spelled with otherwise invisible tag characters. */
const flagEmoji = String.raw`\u{1f3f4}[\u{e0061}-\u{e007a}]{4,6}\u{e007f}`
/**
 * Format characters that ordinary text and emoji need: tab, soft hyphen, joiners, variation
 * selectors, the direction marks that `Intl` writes, and Arabic and Syriac number signs.
 */
const allowedFormatCharacters = String.raw`[\t\xad\u034f\u200c-\u200f\u061c\u0600-\u0605\u06dd\u070f\u08e2\p{VS}]`
const invisibleCharacters = String.raw`[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Default_Ignorable_Code_Point}]`

const invisibleSource = `(${flagEmoji})|(?!${allowedFormatCharacters})${invisibleCharacters}`
const printableAsciiPattern = /[ -~]*/y
const colorPattern = new RegExp(colorSequencePattern, 'g')
const getInvisiblePattern = compileOnFirstUse(invisibleSource)
const getColorOrInvisible = compileOnFirstUse(`(${colorSequencePattern})|${invisibleSource}`)

/** A pattern with Unicode properties loads their tables, which takes milliseconds. */
function compileOnFirstUse(source: string): () => RegExp {
  let pattern: RegExp | undefined
  return () => {
    pattern ??= new RegExp(source, 'gu')
    return pattern
  }
}

/**
 * Escaping costs the parent 0.2 us per character. Only binary data needs more escapes in one line.
 */
const maxEscapedCharacters = 16_384

/**
 * Escapes control characters, bidirectional overrides and other invisible characters as \xNN or
 * \u{NNNN}. Otherwise a kid could control the terminal of someone who reads the log, or make a line
 * look different from what it wrote.
 */
export function escapeInvisibleCharacters(text: string): string {
  return text.replace(
    getInvisiblePattern(),
    (match, flag?: string) => flag ?? escapeCharacter(match),
  )
}

/** Like `escapeInvisibleCharacters`, for a line of valid JSON, which keeps its meaning. */
export function escapeInvisibleInJson(json: string): string {
  const escapeCodeUnit = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  return json.replace(getInvisiblePattern(), (match, flag?: string) => {
    // JSON allows a carriage return only as white space.
    return match === '\r' ? '' : (flag ?? match.split('').map(escapeCodeUnit).join(''))
  })
}

/** Removes color sequences, and nothing else. */
export function stripColors(text: string): string {
  return text.replace(colorPattern, '')
}

/**
 * Like `escapeInvisibleCharacters`, but keeps or strips colors, and truncates a line of binary
 * data.
 */
export function sanitizeLine(line: string, colors: 'keep' | 'strip'): string {
  // No match starts with printable ASCII, so the slower Unicode pattern can skip that.
  printableAsciiPattern.lastIndex = 0
  printableAsciiPattern.test(line)
  const searchStart = printableAsciiPattern.lastIndex
  if (searchStart === line.length) return line
  let result = ''
  let from = 0
  let escapes = 0
  const colorOrInvisible = getColorOrInvisible()
  colorOrInvisible.lastIndex = searchStart
  for (
    let found = colorOrInvisible.exec(line);
    found !== null;
    found = colorOrInvisible.exec(line)
  ) {
    const [match, sequence, flag] = found
    result += line.slice(from, found.index)
    from = found.index + match.length
    if (sequence !== undefined) result += colors === 'keep' ? sequence : ''
    else if (flag !== undefined) result += flag
    else if (++escapes <= maxEscapedCharacters) result += escapeCharacter(match)
    else return `${result} (truncated: ${Buffer.byteLength(line.slice(found.index))} more bytes)`
  }
  return result + line.slice(from)
}

function escapeCharacter(character: string): string {
  const code = (character.codePointAt(0) ?? 0).toString(16)
  return code.length > 2 ? `\\u{${code}}` : `\\x${code.padStart(2, '0')}`
}
