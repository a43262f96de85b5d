/** Finds the configuration file, loads it again each time, and checks what it exports. */

import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { readFile, realpath } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { basename, dirname, extname, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { type ParseError, parse, printParseErrorCode } from 'jsonc-parser'
import pTimeout from 'p-timeout'
import { followLinkedDirectory } from '../directory.js'
import { firstLine, UsageError } from '../errors.js'
import { show } from '../options/kinds.js'
import { checkOption, unknownOption } from '../options/parse.js'
import { isOption, type OptionName, rowOf } from '../options/registry.js'
import { isDirectory, whyUnreadable } from '../system/files/unreadable.js'
import { withFreshVariables } from './configuration-environment.js'

/** The names to look for in the working directory. */
const usualNames = ['preforkd.config.mjs', 'preforkd.config.js', 'preforkd.config.json']
/** Looked for if there is none of these, because a build may make one of them from such a file. */
const furtherNames = ['preforkd.config.cjs', 'preforkd.config.mts', 'preforkd.config.ts']
/** How long, in milliseconds, the file may take to load. */
const loadTimeout = 10_000

const require = createRequire(import.meta.url)
let loads = 0

/** The configuration file in a directory, if there is one. Throws UsageError if there are two. */
export function findConfigurationFile(directory: string): string | undefined {
  const those = (names: readonly string[]) =>
    names.filter((name) => existsSync(resolve(directory, name)))
  const usual = those(usualNames)
  const found = usual.length > 0 ? usual : those(furtherNames)
  const [one, other] = found
  if (one !== undefined && other !== undefined) {
    throw new UsageError(`both ${one} and ${other} exist in ${directory}: choose one with --config`)
  }
  return one === undefined ? undefined : resolve(directory, one)
}

/** The file has several servers, and none was chosen. */
export class SeveralServers extends UsageError {
  readonly file: string
  readonly servers: readonly string[]

  constructor(file: string, servers: readonly string[]) {
    super(`${file} defines several servers: choose one with --only, ${servers.join(' or ')}`)
    this.file = file
    this.servers = servers
  }
}

/** The names of the servers in a file that has a list of them. @throws UsageError */
export async function namesIn(file: string): Promise<readonly string[]> {
  const exported = await load(file)
  if (Array.isArray(exported)) return namesOf(exported, file)
  throw new UsageError(`configuration file ${file} no longer exports a list of servers`)
}

function namesOf(servers: readonly unknown[], file: string): string[] {
  const names = servers.map((server, i) => {
    const name = (server as { name?: unknown } | null)?.name
    if (typeof name !== 'string') {
      throw new UsageError(
        `configuration file ${file} must give each server a name, but server ${i + 1} has none`,
      )
    }
    checkOption('name', name, `name in ${file}`)
    return name
  })
  const twice = names.find((name, i) => names.indexOf(name) !== i)
  if (twice === undefined && names.length > 0) return names
  throw new UsageError(
    twice === undefined
      ? `configuration file ${file} has an empty list of servers`
      : `configuration file ${file} has two servers named ${show(twice)}`,
  )
}

/** The server that is meant, by its name in the file. */
function choose(exported: object, only: string | undefined, file: string): object {
  const servers = [exported].flat() as { name?: string }[]
  if (Array.isArray(exported)) {
    const names = namesOf(exported, file)
    if (only === undefined) throw new SeveralServers(file, names)
  }
  if (only === undefined) return exported
  const found = servers.find(({ name }) => name === only)
  if (found !== undefined) return found
  const names = servers.map(({ name }) => name ?? 'one without a name').join(', ')
  throw new UsageError(`${file} has no server ${show(only)}, only ${names}`)
}

/**
 * Reads the options from a configuration file as it is now. Checks each option and makes paths absolute. `only` names the
 * server if the file has several.
 * @throws UsageError: one sentence that names the file; SeveralServers if one of them must be chosen
 */
export async function loadConfigurationFile(
  file: string,
  only?: string,
): Promise<Map<OptionName, unknown>> {
  const exported = choose(await load(file), only, file)
  const options = new Map<OptionName, unknown>()
  for (const [name, written] of Object.entries(exported)) {
    if (!isOption(name)) throw unknownOption(name, ` in ${file}`)
    // JSON has null for what is not set.
    if (written === undefined || written === null) continue
    const value = rowOf(name).kind.isVerbatim ? written : trimmed(written)
    checkOption(name, value, `${name} in ${file}`)
    options.set(name, absolute(name, value, dirname(file)))
  }
  return options
}

/** Values without the white space around them that typing and copying leave. */
function trimmed(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(trimmed)
  return typeof value === 'string' ? value.trim() : value
}

/** Makes paths absolute, as seen from `directory`. A `file:` URL and a value that is no path stay unchanged. */
export function absolute(name: OptionName, value: unknown, directory: string): unknown {
  if (Array.isArray(value)) return value.map((each) => absolute(name, each, directory))
  const { isPath, words = [] } = rowOf(name).kind
  if (!isPath || typeof value !== 'string' || value.startsWith('file:')) return value
  if (words.includes(value)) return value
  return resolve(directory, value)
}

async function load(file: string): Promise<object> {
  const why = whyUnreadable(file)
  if (why === isDirectory) throw new UsageError(`configuration file ${file} is not a file`)
  if (why !== undefined) throw new UsageError(`configuration file ${file} ${why}`)
  let exported: unknown
  try {
    exported = isJson(file) ? await readJson(file) : await runModule(file)
  } catch (error) {
    if (error instanceof UsageError) throw error
    if ((error as NodeJS.ErrnoException).code === 'ERR_UNKNOWN_FILE_EXTENSION') {
      throw new UsageError(
        `configuration file ${file} is not JavaScript, which is all that Node.js ${process.version} can run: use 22.18 or later`,
      )
    }
    throw new UsageError(`configuration file ${file} failed to load: ${firstLine(error)}`, {
      cause: await placeOf(error, file),
    })
  }
  if (typeof exported !== 'object' || exported === null) {
    throw new UsageError(
      `configuration file ${file} must export an object of options, a list of them, or a function that returns one, not ${show(exported)}`,
    )
  }
  return exported
}

function isJson(file: string): boolean {
  return extname(file).toLowerCase() === '.json'
}

/** Comments and trailing commas are fine, as in tsconfig.json. */
async function readJson(file: string): Promise<unknown> {
  const text = textIn(await readFile(file))
  const errors: ParseError[] = []
  const read: unknown = parse(text, errors, { allowTrailingComma: true })
  const [error] = errors
  if (error === undefined) return read
  const line = text.slice(0, error.offset).split('\n').length
  // Such as CommaExpected.
  const what = printParseErrorCode(error.error).replace(
    /(?!^)[A-Z]/g,
    (letter) => ` ${letter.toLowerCase()}`,
  )
  throw new SyntaxError(`${what} on line ${line}`)
}

/** Windows and PowerShell save files with a byte order mark, and often in UTF-16. */
function textIn(bytes: Buffer): string {
  const encodings = { fffe: 'utf-16le', feff: 'utf-16be' } as const
  const mark = bytes.toString('hex', 0, 2) as keyof typeof encodings
  return new TextDecoder(encodings[mark] ?? 'utf-8').decode(bytes)
}

/** Runs the file, and its function if it exports one. */
async function runModule(file: string): Promise<unknown> {
  // The file may read others by relative paths, such as `.env`.
  followLinkedDirectory()
  // The module loader caches where a symlink pointed, and would load the first release for ever.
  const real = await realpath(file)
  const url = pathToFileURL(real).href
  return withFreshVariables({ file, url, timeoutMs: loadTimeout }, async () => {
    const exported = await importAnew(file, real)
    return inTime(file, Promise.resolve(typeof exported === 'function' ? exported() : exported))
  })
}

/**
 * Imports the module as it is on disk now. Node.js keeps every ES module that it has imported, but a new query makes it a
 * new module. So each reload leaks one module of some kilobytes. Files that the module itself imports are not read again.
 */
async function importAnew(file: string, real: string): Promise<unknown> {
  // CommonJS modules are cached by path, so a query does not help.
  delete require.cache[real]
  const url = `${pathToFileURL(real).href}?preforkd=${++loads}`
  const module = (await inTime(file, import(url))) as Record<string, unknown>
  if (!('default' in module)) {
    const names = Object.keys(module)
    throw new UsageError(
      `configuration file ${file} has no default export; it exports ${names.length === 0 ? 'nothing' : names.join(', ')}`,
    )
  }
  return module.default
}

/** Limits the time. Otherwise a file that waits for ever would stop the start without a message. */
function inTime<T>(file: string, promise: Promise<T>): Promise<T> {
  return pTimeout(promise, {
    milliseconds: loadTimeout,
    message: new UsageError(
      `configuration file ${file} failed to load: timed out after ${loadTimeout / 1_000} s`,
    ),
  })
}

/** Where in the file the error is, as Node.js shows it; empty if it does not tell. */
async function placeOf(error: unknown, file: string): Promise<string> {
  if (!(error instanceof SyntaxError)) {
    const frames = error instanceof Error ? (error.stack?.split('\n') ?? []) : []
    return frames.find((frame) => frame.includes(basename(file))) ?? ''
  }
  if (isJson(file)) return ''
  // Node.js tells the line of a SyntaxError on standard error only.
  const check = promisify(execFile)(process.execPath, ['--check', file], { timeout: loadTimeout })
  return check.then(
    () => '',
    ({ stderr }: { stderr: string }) => stderr.split('\n\n', 1)[0] ?? '',
  )
}
