/**
 * Parses the text of an env file, with dotenv's syntax. Pure.
 *
 * `util.parseEnv` loses values, and different ones in each release of Node.js. Neither it nor
 * dotenv reports what it has skipped.
 */

/** A place where the result may not be what the author meant. */
export interface EnvSyntaxProblem {
  readonly line: number
  /** Never quotes the file, which may hold secrets. */
  readonly text: string
}

interface ParsedValue {
  readonly value: string
  /** The end of the value's last line. */
  readonly end: number
  readonly problem?: string | undefined
}

/** `NAME: ` as for dotenv, or `NAME=` with any name, as for Node.js. */
const assignmentPattern = /^\s*(?:export\s+)?(?:([\w.-]+):\s|([^\s=#][^=#]*)=)\s*/
/** A comment, a ruler such as `== Database ==`, or a line without a word. */
const decorationPattern = /^\s*[#=]|^[^\p{L}\p{N}]*$/u
const lineEndPattern = /[^\S\n]*(#|\n|$)/y
/** A line that ends as in a shell or in JavaScript. Node.js drops that part, and dotenv keeps it. */
const foreignLineEndPattern = /[^\S\n]*[;,][^\S\n]*(#|\/\/|\n|$)|[^\S\n]+\/\//y
const quotes: readonly (string | undefined)[] = ['"', "'", '`']

/** Lines of `text` end with \n. A later assignment overrides an earlier one. */
export function parseEnvText(text: string): {
  variables: Map<string, string>
  problems: EnvSyntaxProblem[]
} {
  const variables = new Map<string, string>()
  const problems: EnvSyntaxProblem[] = []
  for (let start = 0, line = 1; start < text.length; ) {
    let end = findLineEnd(text, start)
    const lineText = text.slice(start, end)
    const assignment = assignmentPattern.exec(lineText)
    if (assignment !== null) {
      const [prefix, nameBeforeColon, nameBeforeEquals = ''] = assignment
      const name = nameBeforeColon ?? nameBeforeEquals.trimEnd()
      const valueStart = start + prefix.length
      const parsed = parseQuotedValue(text, valueStart) ?? parseBareValue(text, valueStart)
      const problem = findNameProblem(name) ?? parsed.problem
      if (problem !== undefined) problems.push({ line, text: problem })
      variables.set(name, parsed.value)
      end = parsed.end
    } else if (!decorationPattern.test(lineText) || startsWithQuote(lineText)) {
      problems.push({ line, text: 'ignored, because it is not NAME=VALUE or a comment' })
    }
    line += text.slice(start, end).split('\n').length
    start = end + 1
  }
  return { variables, problems }
}

function findNameProblem(name: string): string | undefined {
  if (/\s/.test(name)) return 'the name contains a space'
  return startsWithQuote(name) ? 'the name starts with a quote' : undefined
}

/** dotenv takes such a line for the value of an empty `NAME=` above it. */
function startsWithQuote(line: string): boolean {
  return quotes.includes(line.trimStart()[0])
}

/**
 * A quoted value may span lines. Undefined if more of the value follows the closing quote. A quote
 * after a backslash closes the value only if no later one does, as in "C:\".
 */
function parseQuotedValue(text: string, start: number): ParsedValue | undefined {
  const quote = text.charAt(start)
  if (!quotes.includes(quote)) return undefined
  let closing: number | undefined
  for (let at = text.indexOf(quote, start + 1); at !== -1; at = text.indexOf(quote, at + 1)) {
    if (matchesAt(lineEndPattern, text, at + 1) || matchesAt(foreignLineEndPattern, text, at + 1))
      closing = at
    if (text[at - 1] !== '\\') break
  }
  if (closing === undefined) return undefined
  const quoted = text.slice(start, closing + 1)
  return {
    value: unquote(quoted),
    end: findLineEnd(text, closing),
    problem: matchesAt(lineEndPattern, text, closing + 1)
      ? findEscapeProblem(quoted)
      : 'the text after the closing quote is ignored',
  }
}

function matchesAt(stickyPattern: RegExp, text: string, index: number): boolean {
  stickyPattern.lastIndex = index
  return stickyPattern.test(text)
}

/** Takes the rest of the line, up to a comment. */
function parseBareValue(text: string, start: number): ParsedValue {
  const end = findLineEnd(text, start)
  const [beforeComment = ''] = text.slice(start, end).split('#', 1)
  const value = beforeComment.trimEnd()
  const commentStart = start + beforeComment.length
  const isCut = commentStart < end && /\S/.test(text.charAt(commentStart - 1))
  const problem = isCut
    ? 'the value ends at #, which starts a comment; quote it to keep all of it'
    : undefined
  if (!quotes.includes(value[0])) return { value, end, problem }
  // Such as "{"a":1}".
  if (value.length > 1 && value.at(-1) === value[0])
    return { value: unquote(value), end, problem: problem ?? findEscapeProblem(value) }
  return {
    value,
    end,
    problem: problem ?? 'the quotes do not enclose the whole value, so they are part of it',
  }
}

/** As in Node.js, the only escape is \n in double quotes. */
function unquote(quoted: string): string {
  const value = quoted.slice(1, -1)
  return quoted.startsWith('"') ? value.replaceAll('\\n', '\n') : value
}

/** Node.js and dotenv disagree, and either may be meant: "C:\repo" or "a\r\nb". */
function findEscapeProblem(quoted: string): string | undefined {
  return quoted.startsWith('"') && quoted.includes('\\r')
    ? '\\r stays a backslash and an r, as in Node.js, but dotenv reads a carriage return; use single quotes for the former, or the option env for the latter'
    : undefined
}

function findLineEnd(text: string, from: number): number {
  const end = text.indexOf('\n', from)
  return end === -1 ? text.length : end
}
