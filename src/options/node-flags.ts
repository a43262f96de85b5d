/** Parses flags of Node.js, and refuses those that kids cannot have. Used for options and before kids are spawned. */

import { UsageError } from '../errors.js'

/** One flag, with its value if it has one. */
export interface NodeFlag {
  /** The full name, with dashes instead of underscores. Node.js treats both the same. */
  readonly name: string
  readonly value: string | undefined
  /** The flag as it was given: one word or two. */
  readonly words: readonly string[]
}

const otherProgram = 'with this flag, Node.js would not run the kid'

/** Flags that kids cannot have, and why. */
// biome-ignore format: one row a line
const unfit: readonly { readonly name: RegExp; readonly because: string }[] = [
  { name: /^--(inspect|debug)(-|$)/, because: 'all kids would use the same port; use inspectKids to give each its own' },
  { name: /^--watch(-|$)/, because: 'use the watch option of preforkd instead' },
  { name: /^--(experimental-)?test(-|$)/, because: otherProgram },
  { name: /^(-e|--eval|-p|-pe|--print|-c|--check|-i|--interactive|--input-type|--run)$/, because: otherProgram },
  { name: /^--(build-snapshot|snapshot-blob|build-sea|experimental-sea-config|prof-process)(-|$)/, because: otherProgram },
  { name: /^(-h|--help|-v|--version|--v8-options|--completion-bash|-|--)$/, because: otherProgram },
]

/** Parses flags, in their order. A value in a word of its own never begins with a dash: Node.js requires that. */
export function readFlags(words: readonly string[]): NodeFlag[] {
  const flags: NodeFlag[] = []
  for (let i = 0; i < words.length; i++) {
    const word = words[i] as string
    const [, written = word, joined] = /^([^=]*)=(.*)$/s.exec(word) ?? []
    const name = written.startsWith('--') ? written.replaceAll('_', '-') : written
    const next = words[i + 1]
    const isValue = joined === undefined && next !== undefined && !next.startsWith('-')
    if (isValue) i++
    flags.push({ name, value: isValue ? next : joined, words: isValue ? [word, next] : [word] })
  }
  return flags
}

/** A word, in which quotes may stand. Node.js knows backslashes only between quotes, and no other white space. */
const writtenWord = /(?:"(?:\\.|[^"\\])*"|[^ "])+/gs

function unquoted(word: string): string {
  return word.replace(/"((?:\\.|[^"\\])*)"/gs, (_, inner: string) => inner.replace(/\\(.)/gs, '$1'))
}

/** Parses NODE_OPTIONS. `text` is each flag as it was written, with its quotes. */
export function readNodeOptions(nodeOptions: string): (NodeFlag & { readonly text: string })[] {
  const written = nodeOptions.match(writtenWord) ?? []
  return readFlags(written.map(unquoted)).map((flag) => ({
    ...flag,
    text: written.splice(0, flag.words.length).join(' '),
  }))
}

/** Why kids cannot have a flag; undefined if they can. */
export function whyUnfit({ name }: NodeFlag): string | undefined {
  return unfit.find((row) => row.name.test(name))?.because
}

/** Throws UsageError for the first word that is no flag for kids. `called` names the option. */
export function checkFlags(words: readonly string[], called: string): void {
  for (const flag of readFlags(words)) {
    const because = !flag.name.startsWith('-')
      ? 'it is not a flag, so Node.js would run it instead of the kid'
      : /\s/.test(flag.name)
        ? 'pass the value as a separate item, or after ='
        : whyUnfit(flag)
    if (because === undefined) continue
    throw new UsageError(
      `${called} must contain Node.js flags for kids, not "${flag.words[0]}": ${because}`,
    )
  }
}
