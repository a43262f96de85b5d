/** Finds the configuration file, loads it without caching, and validates what it exports. */

import { execFile } from 'node:child_process'
import { existsSync, promises as fs } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, dirname, extname, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { inspect, promisify } from 'node:util'
import type { ParseError } from 'jsonc-parser'
import pTimeout from 'p-timeout'
import { decodeText, isMisdecoded } from '../common/decode-text.js'
import { followWorkingDirectorySymlink, tryStat } from '../common/directory.js'
import { summarizeError, UsageError } from '../common/errors.js'
import { importModule } from '../common/import-module.js'
import { isStackOverflow } from '../common/stack-overflow.js'
import { describeValue } from '../options/option-kinds.js'
import { checkOption, unknownOptionError } from '../options/parse.js'
import { getOptionDefinition, isOption, type OptionName } from '../options/registry.js'
import { explainUnreadableFile, isDirectoryMessage } from '../system/files/unreadable.js'
import { withFreshVariables } from './configuration-environment.js'

/** The default file names, searched in the working directory. */
const defaultFileNames = ['preforkd.config.mjs', 'preforkd.config.js', 'preforkd.config.json']
/**
 * Searched only if no default name exists, because a build may generate the default file from one
 * of these.
 */
const fallbackFileNames = ['preforkd.config.cjs', 'preforkd.config.mts', 'preforkd.config.ts']
/** How long the configuration file may take to load. */
const loadTimeoutMs = 10_000
/** Loading takes up to 35 times the file's size in memory. */
const maxFileMiB = 4

const require = createRequire(import.meta.url)
let loadCount = 0

/** Returns the configuration file in `directory`, if any. Throws UsageError if there are two. */
export function findConfigurationFile(
  directory: string,
  exists: (path: string) => boolean = existsSync,
): string | undefined {
  const filterExistingFiles = (names: readonly string[]) =>
    names.filter((name) => exists(resolve(directory, name)))
  const defaultFiles = filterExistingFiles(defaultFileNames)
  const configFiles =
    defaultFiles.length > 0 ? defaultFiles : filterExistingFiles(fallbackFileNames)
  const [one, other] = configFiles
  if (one !== undefined && other !== undefined) {
    throw new UsageError(`both ${one} and ${other} exist in ${directory}: choose one with --config`)
  }
  return one === undefined ? undefined : resolve(directory, one)
}

/** Thrown if the file defines several servers and --only did not select one. */
export class MultipleServersError extends UsageError {
  readonly file: string
  readonly serverNames: readonly string[]

  constructor(file: string, serverNames: readonly string[]) {
    super(`${file} defines several servers: choose one with --only, ${serverNames.join(' or ')}`)
    this.file = file
    this.serverNames = serverNames
  }
}

/**
 * Loads a file that exports a list of servers and returns their names.
 * @throws UsageError
 */
export async function readServerNames(file: string): Promise<readonly string[]> {
  const exportedConfig = await loadExportedConfig(file)
  if (Array.isArray(exportedConfig)) return listServerNames(exportedConfig, file)
  throw new UsageError(`configuration file ${file} no longer exports a list of servers`)
}

/** The names of the file's servers, unchecked. Undefined if it fails to load. */
export async function readDefinedNames(
  file: string,
): Promise<{ names: readonly unknown[]; isList: boolean } | undefined> {
  const exportedConfig = await loadExportedConfig(file).catch(() => undefined)
  if (exportedConfig === undefined) return undefined
  const servers = [exportedConfig].flat() as ({ name?: unknown } | null)[]
  return { names: servers.map((server) => server?.name), isList: Array.isArray(exportedConfig) }
}

function listServerNames(servers: readonly unknown[], file: string): string[] {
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
  const duplicateName = names.find((name, i) => names.indexOf(name) !== i)
  if (duplicateName === undefined && names.length > 0) return names
  throw new UsageError(
    duplicateName === undefined
      ? `configuration file ${file} has an empty list of servers`
      : `configuration file ${file} has two servers named ${describeValue(duplicateName)}`,
  )
}

/** Returns the options of the server that `only` names, or of the file's single server. */
function selectServer(exportedConfig: object, only: string | undefined, file: string): object {
  const servers = [exportedConfig].flat() as { name?: string }[]
  if (Array.isArray(exportedConfig)) {
    const names = listServerNames(exportedConfig, file)
    if (only === undefined) throw new MultipleServersError(file, names)
  }
  if (only === undefined) return exportedConfig
  const namedServer = servers.find(({ name }) => name === only)
  if (namedServer !== undefined) return namedServer
  const names = servers.map(({ name }) => name ?? 'one without a name').join(', ')
  throw new UsageError(`${file} has no server ${describeValue(only)}, only ${names}`)
}

/**
 * Reads the options from the current contents of a configuration file, validates each one and makes
 * paths absolute. `only` selects the server if the file defines several.
 * @throws UsageError with one sentence that names the file; MultipleServersError if a server must
 * be selected
 */
export async function loadConfigurationFile(
  file: string,
  only?: string,
): Promise<Map<OptionName, unknown>> {
  const exportedConfig = selectServer(await loadExportedConfig(file), only, file)
  const options = new Map<OptionName, unknown>()
  for (const [name, rawValue] of Object.entries(exportedConfig)) {
    if (!isOption(name)) throw unknownOptionError(name, ` in ${file}`)
    // JSON uses null for an unset option.
    if (rawValue === undefined || rawValue === null) continue
    const value = getOptionDefinition(name).kind.isVerbatim ? rawValue : trimStrings(rawValue)
    checkOption(name, value, `${name} in ${file}`)
    options.set(name, resolvePaths(name, value, dirname(file)))
  }
  return options
}

/** Strips the stray whitespace that typing and pasting leave around strings. */
function trimStrings(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(trimStrings)
  return typeof value === 'string' ? value.trim() : value
}

/**
 * Resolves a path option against `directory`. `file:` URLs and other values are returned unchanged.
 */
export function resolvePaths(name: OptionName, value: unknown, directory: string): unknown {
  if (Array.isArray(value)) return value.map((each) => resolvePaths(name, each, directory))
  const { isPath, pathKeywords = [], resolvePathIn } = getOptionDefinition(name).kind
  if (resolvePathIn && typeof value === 'string') return resolvePathIn(value, directory)
  if (!isPath || typeof value !== 'string' || value.startsWith('file:')) return value
  if (pathKeywords.includes(value)) return value
  return resolve(directory, value)
}

async function loadExportedConfig(file: string): Promise<object> {
  const reason = explainUnreadableFile(file)
  if (reason === isDirectoryMessage)
    throw new UsageError(`configuration file ${file} is not a file`)
  if (reason !== undefined) throw new UsageError(`configuration file ${file} ${reason}`)
  if ((tryStat(file)?.size ?? 0) > maxFileMiB * 2 ** 20) {
    throw new UsageError(`configuration file ${file} is larger than the limit of ${maxFileMiB} MiB`)
  }
  let exportedConfig: unknown
  try {
    exportedConfig = isJson(file) ? await readJson(file) : await evaluateConfigModule(file)
  } catch (error) {
    if (error instanceof UsageError) throw error
    if (isJson(file) && isStackOverflow(error))
      throw new UsageError(`configuration file ${file} is too deeply nested`)
    if ((error as NodeJS.ErrnoException).code === 'ERR_UNKNOWN_FILE_EXTENSION') {
      const problem = /\.[cm]?ts$/.test(file)
        ? `is not JavaScript, which is all that Node.js ${process.version} can run: use 22.18 or later`
        : 'has an unknown extension: use .mjs, .js, .cjs or .json'
      throw new UsageError(`configuration file ${file} ${problem}`)
    }
    throw new UsageError(`configuration file ${file} failed to load: ${summarizeError(error)}`, {
      cause: await findErrorLocation(error, file),
    })
  }
  if (typeof exportedConfig !== 'object' || exportedConfig === null) {
    throw new UsageError(
      `configuration file ${file} must export an object of options, a list of them, or a function that returns one, not ${describeValue(exportedConfig)}`,
    )
  }
  // Only the values count, because comments may be in any encoding.
  if (isMisdecoded(inspect(exportedConfig))) {
    process.emitWarning(`configuration file ${file} has invalid characters: save it as UTF-8`)
  }
  return exportedConfig
}

function isJson(file: string): boolean {
  return extname(file).toLowerCase() === '.json'
}

/** Allows comments and trailing commas, like tsconfig.json. */
async function readJson(file: string): Promise<unknown> {
  const text = decodeText(await fs.readFile(file))
  const { parse, printParseErrorCode } = await import('jsonc-parser')
  const errors: ParseError[] = []
  const parsed: unknown = parse(text, errors, { allowTrailingComma: true })
  const [error] = errors
  if (error === undefined) return parsed
  if (text.includes('\0')) {
    throw new UsageError(`configuration file ${file} has a NUL character: save it as UTF-8`)
  }
  const line = text.slice(0, error.offset).split('\n').length
  // Turns a code such as CommaExpected into "Comma expected".
  const problem = printParseErrorCode(error.error).replace(
    /(?!^)[A-Z]/g,
    (letter) => ` ${letter.toLowerCase()}`,
  )
  throw new SyntaxError(`${problem} on line ${line}`)
}

/** Imports the file, and calls its default export if that is a function. */
async function evaluateConfigModule(file: string): Promise<unknown> {
  // The file may read other files by relative path, such as `.env`.
  followWorkingDirectorySymlink()
  // The module loader caches symlink targets, so it would keep loading the first release.
  const realPath = await fs.realpath(file)
  const url = pathToFileURL(realPath).href
  return withFreshVariables({ file, url, timeoutMs: loadTimeoutMs }, async () => {
    const exportedConfig = await importUncached(file, realPath)
    return withLoadTimeout(
      file,
      Promise.resolve(typeof exportedConfig === 'function' ? exportedConfig() : exportedConfig),
    )
  })
}

/**
 * Imports the current version of the module. Node.js caches ES modules forever, but a new query
 * string makes a new module, so each reload leaks a few kilobytes. The module's own imports are not
 * reloaded.
 */
async function importUncached(file: string, realPath: string): Promise<unknown> {
  // CommonJS modules are cached by path, so a query does not help.
  delete require.cache[realPath]
  const url = `${pathToFileURL(realPath).href}?preforkd=${++loadCount}`
  const module = (await withLoadTimeout(file, importModule(url))) as Record<string, unknown>
  if (!('default' in module)) {
    const names = Object.keys(module)
    throw new UsageError(
      `configuration file ${file} has no default export; it exports ${names.length === 0 ? 'nothing' : names.join(', ')}`,
    )
  }
  return module.default
}

/** Without a timeout, a file that never finishes loading would hang the start with no message. */
function withLoadTimeout<T>(file: string, promise: Promise<T>): Promise<T> {
  return pTimeout(promise, {
    milliseconds: loadTimeoutMs,
    message: new UsageError(
      `configuration file ${file} failed to load: timed out after ${loadTimeoutMs / 1_000} s`,
    ),
  })
}

/** The location of the error in the file, as Node.js prints it; empty if unknown. */
async function findErrorLocation(error: unknown, file: string): Promise<string> {
  if (!(error instanceof SyntaxError)) {
    const frames = error instanceof Error ? (error.stack?.split('\n') ?? []) : []
    return frames.find((frame) => frame.includes(basename(file))) ?? ''
  }
  if (isJson(file)) return ''
  // Node.js reports the line of a SyntaxError only on stderr.
  const syntaxCheck = promisify(execFile)(process.execPath, ['--check', file], {
    timeout: loadTimeoutMs,
  })
  return syntaxCheck.then(
    () => '',
    ({ stderr }: { stderr: string }) => stderr.split('\n\n', 1)[0] ?? '',
  )
}
