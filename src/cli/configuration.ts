/** Collects the command's options from all places where they can be given. Used at the start and at each reload. */

import { resolve } from 'node:path'
import { reasonOf, UsageError } from '../errors.js'
import { exclude, servingNames } from '../options/contradictions.js'
import { parseOptions } from '../options/parse.js'
import {
  type OptionName,
  type Options,
  optionNames,
  type PreforkerOptions,
  rowOf,
  textNames,
} from '../options/registry.js'
import type { Values } from '../options/row.js'
import { variablesOfParent } from '../options/rows/processes.js'
import { usableCores } from '../system/processes/control-groups.js'
import { absolute, findConfigurationFile, loadConfigurationFile } from './configuration-file.js'
import { readEnvFiles } from './env-files.js'
import { flagName, variableName } from './flag-names.js'
import type { ServerFlags, Texts } from './flags.js'

export type Origin = 'flag' | 'environment' | 'file' | 'default'

/** What is configured, and where each option comes from. */
export interface Configuration {
  /** The options that were given, as they were written. */
  readonly given: PreforkerOptions
  /** What follows from them for all options. */
  readonly options: Options
  /** For every option, whether it was given or not. */
  readonly origins: ReadonlyMap<OptionName, Origin>
  /** The configuration file that was read. */
  readonly file: string | undefined
  /** The environment, with what the files of `--env-file` add. */
  readonly env: NodeJS.ProcessEnv
  /** Those files. */
  readonly envFiles: readonly string[]
  /** What the log is to say once the server is up. */
  readonly note?: string
}

/**
 * Reads all options. Flags count before `PREFORKD_*` variables, those before the configuration file, and the file before
 * WEB_CONCURRENCY, which a platform sets for every program. Each value is checked first by itself, under the name that the
 * user gave, and then together with the others. For a reload, call this again: it reads the file again. `before` is the
 * file that was read last.
 * @throws UsageError, also if there is no file any more; SeveralServers if one of several must be chosen
 */
export async function readConfiguration(
  { texts, config, only, envFiles }: ServerFlags,
  ownEnv: NodeJS.ProcessEnv,
  cwd: string,
  before?: string,
): Promise<Configuration> {
  const { paths, variables: added } = readEnvFiles(envFiles, cwd)
  const env = { ...added, ...ownEnv }
  const flagged = readTexts(texts, flagName, cwd)
  const variables = readTexts(textsIn(env), (name) => variableName(name) as string, cwd)
  const file = fileOf(config, env, cwd)
  if (file === undefined && before !== undefined) {
    throw new UsageError(`configuration file ${before} was removed after the server started`)
  }
  const filed = file === undefined ? [] : await loadConfigurationFile(file, only)
  const platform = new Map(env.WEB_CONCURRENCY ? [['kids', env.WEB_CONCURRENCY]] : [])
  const places: [Origin, Iterable<[OptionName, unknown]>][] = [
    ['flag', flagged],
    ['environment', variables],
    ['file', filed],
    ['environment', readTexts(platform, () => 'WEB_CONCURRENCY', cwd)],
  ]
  const origins = new Map<OptionName, Origin>(optionNames.map((name) => [name, 'default']))
  const given: Record<string, unknown> = {}
  let taken: Values = {}
  for (const [origin, values] of places) {
    // Options from the same place may contradict each other. That is an error, found below.
    const read: Record<string, unknown> = { ...taken }
    for (const [name, value] of values) {
      const own = rowOf(name).kind.read(value, name)
      if (name in taken || hasRivalIn(taken, name, own)) continue
      given[name] = value
      read[name] = own
      origins.set(name, origin)
    }
    taken = read
  }
  // A program that embeds preforkd has its own ways to steer it. Whoever starts the command has only this one.
  given.control ??= 'on'
  const forKids = Object.entries(added).filter(
    ([name]) => !(name in ownEnv) && !variablesOfParent.test(name),
  )
  if (forKids.length > 0) given.env = { ...Object.fromEntries(forKids), ...(given.env as object) }
  return readTogether(given, { origins, file, env, envFiles: paths })
}

/** The same configuration with addresses for `listen`, which was not given. They count as the environment's. */
export function listeningAt(
  { given, origins, ...where }: Configuration,
  listen: readonly string[],
): Configuration {
  const moved = new Map(origins).set('listen', 'environment')
  return readTogether({ ...given, listen }, { ...where, origins: moved })
}

/**
 * Whether a stronger place has given an option that excludes this one. An option that says what serves is replaced only by
 * another such option.
 */
function hasRivalIn(taken: Values, name: OptionName, value: unknown): boolean {
  const serves = (each: string) => servingNames.some((serving) => serving === each)
  const all = { ...taken, [name]: value }
  return Object.keys(taken).some(
    (other) => exclude(name, other as OptionName, all) && (serves(other) || !serves(name)),
  )
}

function fileOf(
  flag: string | false | undefined,
  env: NodeJS.ProcessEnv,
  cwd: string,
): string | undefined {
  if (flag === false) return undefined
  const given = flag ?? env.PREFORKD_CONFIG?.trim()
  // In many service files an empty variable means that it is not set.
  return given ? resolve(cwd, given) : findConfigurationFile(cwd)
}

function textsIn(env: NodeJS.ProcessEnv): Texts {
  const texts = new Map<string, string | string[]>()
  for (const name of textNames) {
    const variable = variableName(name)
    const text = variable === undefined ? undefined : env[variable]
    if (!text?.trim()) continue
    texts.set(name, rowOf(name).kind.isList ? text.split(',').map((each) => each.trim()) : text)
  }
  return texts
}

function readTexts(
  texts: Texts,
  called: (name: string) => string,
  cwd: string,
): Map<OptionName, unknown> {
  const values = new Map<OptionName, unknown>()
  for (const name of textNames) {
    const text = texts.get(name)
    if (text === undefined) continue
    values.set(name, absolute(name, convert(name, text, called(name)), cwd))
  }
  return values
}

/** Converts a text to the option's value, and checks it. Files with CRLF leave a carriage return at its end. */
export function convert(name: OptionName, text: string | string[], called: string): unknown {
  const { kind } = rowOf(name)
  const value = typeof text === 'string' ? (kind.fromText?.(text) ?? text.trim()) : text
  kind.read(value, called)
  return value
}

/** Reads the options together. An error also names the configuration file, because one of the options may be there. */
function readTogether(
  given: PreforkerOptions,
  where: Omit<Configuration, 'given' | 'options'>,
): Configuration {
  const { file } = where
  if (servingNames.every((name) => given[name] === undefined)) {
    const place = file === undefined ? '' : `; ${file} does not specify one`
    throw new UsageError(
      `nothing to serve: run \`preforkd server.js\` for an app that calls listen(), or \`preforkd --handler FILE\` for a handler module${place}`,
    )
  }
  try {
    return { ...where, given, options: parseOptions(given, usableCores()) }
  } catch (error) {
    if (!(error instanceof UsageError) || file === undefined) throw error
    throw new UsageError(`${reasonOf(error)} (configuration file: ${file})`)
  }
}
