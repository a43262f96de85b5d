/** Parses Node.js command-line flags, and rejects those that kids cannot use. */

import { UsageError } from '../common/errors.js'

/** One flag, with its value if it has one. */
export interface NodeFlag {
  /** The full name, with underscores normalized to dashes. Node.js accepts both. */
  readonly name: string
  readonly value: string | undefined
  /** The original command-line arguments of the flag: one or two. */
  readonly originalArgs: readonly string[]
}

/** Flags that preload a CommonJS module. */
export const requireFlags: ReadonlySet<string> = new Set(['-r', '--require'])

/** Flags that preload an ES module or a loader. */
export const importFlags: ReadonlySet<string> = new Set([
  '--import',
  '--loader',
  '--experimental-loader',
])

/** Whether a flag, with or without `=VALUE`, preloads a module. */
export function isPreloadFlag(flag: string): boolean {
  const [name = ''] = flag.split('=', 1)
  return requireFlags.has(name) || importFlags.has(name)
}

/** Flags whose value is a path. */
export const pathFlags: ReadonlySet<string> = new Set([
  '--env-file',
  '--env-file-if-exists',
  '--openssl-config',
  '--icu-data-dir',
  '--config-file',
  '--experimental-config-file',
  '--experimental-package-map',
  '--experimental-policy',
  '--tls-keylog',
  '--redirect-warnings',
  '--diagnostic-dir',
  '--report-dir',
  '--report-directory',
  '--cpu-prof-dir',
  '--heap-prof-dir',
  '--trace-event-file-pattern',
  '--localstorage-file',
])

const runsOtherScriptReason = 'with this flag, Node.js would not run the kid'

/** Flags that kids cannot use, each with the reason. */
// biome-ignore format: one row a line
const unsupportedFlags: readonly { readonly name: RegExp; readonly reason: string }[] = [
  { name: /^--inspect-brk$/, reason: 'use the inspectBrk option of preforkd instead' },
  { name: /^--(inspect|debug)(-|$)/, reason: 'all kids would use the same port; use inspectKids to give each its own' },
  { name: /^--watch(-|$)/, reason: 'use the watch option of preforkd instead' },
  { name: /^--(experimental-)?test(-|$)/, reason: runsOtherScriptReason },
  { name: /^--bench(-|$)/, reason: runsOtherScriptReason },
  { name: /^(-e|--eval|-p|-pe|--print|-c|--check|-i|--interactive|--input-type|--run)$/, reason: runsOtherScriptReason },
  { name: /^--(build-snapshot|snapshot-blob|build-sea|experimental-sea-config|prof-process)(-|$)/, reason: runsOtherScriptReason },
  { name: /^(-h|--help|-v|--version|--v8-options|--completion-bash|-|--)$/, reason: runsOtherScriptReason },
]

/**
 * Parses flags in order. As in Node.js, a value in a separate argument never starts with a dash.
 */
export function parseNodeFlags(words: readonly string[]): NodeFlag[] {
  const flags: NodeFlag[] = []
  for (let i = 0; i < words.length; i++) {
    const word = words[i] as string
    const [, written = word, inlineValue] = /^([^=]*)=(.*)$/s.exec(word) ?? []
    const name = written.startsWith('--') ? written.replaceAll('_', '-') : written
    const next = words[i + 1]
    const isValue = inlineValue === undefined && next !== undefined && !next.startsWith('-')
    if (isValue) i++
    flags.push({
      name,
      value: isValue ? next : inlineValue,
      originalArgs: isValue ? [word, next] : [word],
    })
  }
  return flags
}

/** After a flag without a value, only its name shows that this script is not the flag's value. */
const tsNodeScriptPattern = /\/ts-node\/dist\/(bin|child\/child-entrypoint)\.js$/

/**
 * Parses `process.execArgv`. Launchers such as ts-node append their script and its arguments, so
 * that `fork()` runs them again. Those are omitted, because they are not flags of Node.js.
 */
export function parseExecArgv(words: readonly string[]): NodeFlag[] {
  const flags = parseNodeFlags(takeUntil(words, (word) => tsNodeScriptPattern.test(word)))
  return takeUntil(flags, ({ name }) => !name.startsWith('-'))
}

function takeUntil<T>(items: readonly T[], isEnd: (item: T) => boolean): T[] {
  const end = items.findIndex(isEnd)
  return items.slice(0, end < 0 ? undefined : end)
}

/**
 * One word of NODE_OPTIONS, with its quotes. Node.js splits only on spaces, and recognizes
 * backslashes only inside quotes.
 */
const nodeOptionsWordPattern = /(?:"(?:\\.|[^"\\])*"|[^ "])+/gs

function unquote(word: string): string {
  return word.replace(/"((?:\\.|[^"\\])*)"/gs, (_, inner: string) => inner.replace(/\\(.)/gs, '$1'))
}

/** Parses NODE_OPTIONS. `text` is each flag's original text, including quotes. */
export function parseNodeOptions(nodeOptions: string): (NodeFlag & { readonly text: string })[] {
  const rawWords = nodeOptions.match(nodeOptionsWordPattern) ?? []
  return parseNodeFlags(rawWords.map(unquote)).map((flag) => ({
    ...flag,
    text: rawWords.splice(0, flag.originalArgs.length).join(' '),
  }))
}

/** Why kids cannot use a flag; undefined if they can. */
export function unsupportedFlagReason({ name }: NodeFlag): string | undefined {
  return unsupportedFlags.find((row) => row.name.test(name))?.reason
}

/**
 * Throws UsageError for the first argument that is not a valid flag for kids. `label` names the
 * option.
 */
export function validateNodeFlags(words: readonly string[], label: string): void {
  for (const flag of parseNodeFlags(words)) {
    const reason = !flag.name.startsWith('-')
      ? 'it is not a flag, so Node.js would run it instead of the kid'
      : /\s/.test(flag.name)
        ? 'pass the value as a separate item, or after ='
        : unsupportedFlagReason(flag)
    if (reason === undefined) continue
    throw new UsageError(
      `${label} must contain Node.js flags for kids, not "${flag.originalArgs[0]}": ${reason}`,
    )
  }
}
