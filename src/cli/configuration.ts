/**
 * Merges the CLI's options from flags, environment variables and the configuration file, at startup
 * and on each reload.
 */

import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { firstLineOfError, UsageError } from '../common/errors.js'
import type { LogMessage } from '../common/log-events.js'
import { isAuto } from '../options/auto.js'
import {
  areMutuallyExclusive,
  isOptionApplicable,
  servingOptionNames,
} from '../options/contradictions.js'
import { reservedEnvPattern } from '../options/definitions/processes.js'
import { MAX_DURATION_MS } from '../options/durations.js'
import type { OptionValues } from '../options/option-definition.js'
import { flagName, type OptionTexts, parseOptionText } from '../options/option-text.js'
import { parseOptions } from '../options/parse.js'
import {
  getOptionDefinition,
  type OptionName,
  type Options,
  optionNames,
  type PreforkerOptions,
  textOptionNames,
} from '../options/registry.js'
import { poolSizeOptions } from '../options/single-copy.js'
import { readEnvFiles } from '../parent/kids/spawn/env-files.js'
import type { StartIdentity } from '../parent/server/server-view.js'
import { describeReadError } from '../system/files/unreadable.js'
import { usableCpus } from '../system/processes/cgroups.js'
import { FileTrust } from '../system/processes/file-trust.js'
import { findConfigurationFile, loadConfigurationFile, resolvePaths } from './configuration-file.js'
import type { ServerFlags } from './server-flags.js'
import { variableName } from './variable-names.js'

type OptionOrigin = 'flag' | 'environment' | 'file' | 'default'

type OptionText = Parameters<typeof parseOptionText>[1]

/** The configured options and the source of each. */
export interface Configuration {
  /** The options that the user set explicitly, before parsing. */
  readonly explicitOptions: PreforkerOptions
  /** All options, parsed and with defaults applied. */
  readonly options: Options
  /** The source of every option, including those left at their default. */
  readonly origins: ReadonlyMap<OptionName, OptionOrigin>
  /** The configuration file that was read. */
  readonly file: string | undefined
  /** The environment, including the variables from `--env-file`. */
  readonly env: NodeJS.ProcessEnv
  /** The absolute paths of the env files that exist, from flags and from options. */
  readonly envFiles: readonly string[]
  /** What a repeated start of this server would have in common with it. */
  readonly start?: StartIdentity
  /** A message to log once the server is ready. */
  readonly startupMessage?: LogMessage
}

/**
 * Reads all options. The precedence is: flags, `PREFORKD_*` variables, the configuration file, then
 * WEB_CONCURRENCY, which platforms set for every program. Each value is validated alone, under the
 * name that the user typed, and then together with the others. Each call rereads the file, so a
 * reload calls this again. `previousFile` is the file that the last call read.
 * @throws UsageError, also if the file has disappeared; MultipleServersError if a server must be
 * selected
 */
export async function readConfiguration(
  { optionTexts, config, only, envFiles }: ServerFlags,
  processEnv: NodeJS.ProcessEnv,
  cwd: string,
  previousFile?: string,
  trust = new FileTrust(),
): Promise<Configuration> {
  const { paths, variables: added } = readEnvFiles(envFiles, cwd, '--env-file', trust)
  const env = { ...added, ...processEnv }
  const fromFlags = parseOptionTexts(
    optionTexts,
    (name, text) => parseOptionText(name, text, flagName(name)),
    cwd,
  )
  const parseVariable = (
    name: OptionName,
    text: OptionText,
    variable = variableName(name) as string,
  ) =>
    variable in processEnv
      ? parseOptionText(name, text, variable)
      : parseEnvFileOption(name, text, variable)
  const variables = parseOptionTexts(optionTextsFromEnv(env), parseVariable, cwd)
  const file = resolveConfigFile(config, env, cwd, trust)
  if (file === undefined && previousFile !== undefined) {
    throw new UsageError(`configuration file ${previousFile} was removed after the server started`)
  }
  const fromFile = file === undefined ? [] : await loadConfigurationFile(file, only)
  const [, schedule = 'off'] =
    [...fromFlags, ...variables, ...fromFile].find(([name]) => name === 'schedule') ?? []
  const isScheduled = schedule !== 'off' && !isAuto('schedule', schedule)
  const platformTexts = new Map(
    env.WEB_CONCURRENCY && !isScheduled ? [['kids', env.WEB_CONCURRENCY]] : [],
  )
  const fromPlatform = parseOptionTexts(
    platformTexts,
    (name, text) => parseVariable(name, text, 'WEB_CONCURRENCY'),
    cwd,
  )
  const sources: [OptionOrigin, Iterable<[OptionName, unknown]>][] = [
    ['flag', fromFlags],
    ['environment', variables],
    ['file', fromFile],
    ['environment', fromPlatform],
  ]
  const origins = new Map<OptionName, OptionOrigin>(optionNames.map((name) => [name, 'default']))
  const givenOptions: Record<string, unknown> = {}
  let acceptedOptions: OptionValues = {}
  for (const [origin, values] of sources) {
    // Options from the same source may conflict. That is an error, which parseOptions reports
    // later.
    const readValues: Record<string, unknown> = { ...acceptedOptions }
    for (const [name, value] of values) {
      if (isAuto(name, value)) {
        // The option stays unset, whatever the user's later sources say.
        if (!(name in readValues) && poolSizeOptions.includes(name)) origins.set(name, origin)
        readValues[name] ??= undefined
        continue
      }
      const parsedValue = getOptionDefinition(name).kind.parse(value, name)
      const isDecided = values === fromPlatform ? name in givenOptions : name in acceptedOptions
      if (isDecided || isOverridden(acceptedOptions, name, parsedValue)) continue
      givenOptions[name] = value
      readValues[name] = parsedValue
      origins.set(name, origin)
    }
    acceptedOptions = readValues
  }
  // For an app, `auto` asks for a pool.
  for (const name of poolSizeOptions) if (name in acceptedOptions) givenOptions[name] ??= 'auto'
  // An embedding program can administer the server through the API. CLI users need the control
  // socket.
  givenOptions.control ??= 'on'
  // Like `node --watch`, wait for the fix if the first start fails. A change ends the pause.
  const { watch, retryStart } = acceptedOptions
  if (watch !== undefined && !retryStart && isOptionApplicable('retryStart', acceptedOptions)) {
    givenOptions.retryStart = 'on'
    givenOptions.retryDelay ??= MAX_DURATION_MS
  }
  const forKids = Object.entries(added).filter(
    ([name]) => !(name in processEnv) && !reservedEnvPattern.test(name),
  )
  if (forKids.length > 0)
    givenOptions.env = { ...Object.fromEntries(forKids), ...(givenOptions.env as object) }
  const configuration = buildConfiguration(givenOptions, { origins, file, env, envFiles: paths })
  const { envFile = [], envFileIfExists = [] } = configuration.options
  return {
    ...configuration,
    envFiles: [...paths, ...envFile, ...envFileIfExists.filter(existsSync)],
  }
}

/** An empty variable counts as unset, although an empty allowlist reads like "nobody". */
export function checkEmptyAllowFrom({ env, explicitOptions }: Configuration): LogMessage[] {
  if (env.PREFORKD_ALLOW_FROM?.trim() !== '' || explicitOptions.allowFrom !== undefined) return []
  const message =
    'PREFORKD_ALLOW_FROM is empty, so every client is admitted: list the allowed addresses, or unset it'
  return [{ event: 'security.allow_from_empty', message }]
}

/** Returns the configuration with addresses for the unset `listen` option. */
export function withListenAddresses(
  { explicitOptions, origins, ...rest }: Configuration,
  listenAddresses: readonly string[],
): Configuration {
  const newOrigins = new Map(origins).set('listen', 'environment')
  return buildConfiguration(
    { ...explicitOptions, listen: listenAddresses },
    { ...rest, origins: newOrigins },
  )
}

/**
 * Whether a source with higher precedence has set an option that excludes this one. An option that
 * selects what to serve (`handler`, `app` ...) can be overridden only by another such option.
 */
function isOverridden(acceptedOptions: OptionValues, name: OptionName, value: unknown): boolean {
  const isServingOption = (each: string) => servingOptionNames.some((serving) => serving === each)
  const mergedOptions = { ...acceptedOptions, [name]: value }
  return Object.keys(acceptedOptions).some(
    (other) =>
      areMutuallyExclusive(name, other as OptionName, mergedOptions) &&
      (isServingOption(other) || !isServingOption(name)),
  )
}

/**
 * The file that a flag or PREFORKD_CONFIG names, or else the default one in `cwd`.
 * @throws UsageError if the named file does not exist, or if the file is not trusted
 */
export function resolveConfigFile(
  flag: string | false | undefined,
  env: NodeJS.ProcessEnv,
  cwd: string,
  trust = new FileTrust(),
): string | undefined {
  if (flag === false) return undefined
  const givenPath = flag ?? env.PREFORKD_CONFIG?.trim()
  const checkFileTrust = (path: string) => trust.checkBeforeLoading(path, 'configuration file')
  // Many service files use an empty variable to mean "not set".
  if (!givenPath)
    return findConfigurationFile(cwd, (path) => checkFileTrust(path) && existsSync(path))
  const file = resolve(cwd, givenPath)
  if (!checkFileTrust(file))
    throw new UsageError(`configuration file ${file} ${describeReadError('ENOENT')}`)
  return file
}

function optionTextsFromEnv(env: NodeJS.ProcessEnv): OptionTexts {
  const texts = new Map<string, string | string[]>()
  for (const name of textOptionNames) {
    const variable = variableName(name)
    const text = variable === undefined ? undefined : env[variable]
    if (!text?.trim()) continue
    texts.set(
      name,
      getOptionDefinition(name).kind.isList ? text.split(',').map((each) => each.trim()) : text,
    )
  }
  return texts
}

function parseOptionTexts(
  texts: OptionTexts,
  parse: (name: OptionName, text: OptionText) => unknown,
  cwd: string,
): Map<OptionName, unknown> {
  const values = new Map<OptionName, unknown>()
  for (const name of textOptionNames) {
    const text = texts.get(name)
    if (text === undefined) continue
    values.set(name, resolvePaths(name, parse(name, text), cwd))
  }
  return values
}

/**
 * Like `parseOptionText`, but an error omits the value: after an unclosed quote, it includes the
 * following lines of the env file.
 */
function parseEnvFileOption(name: OptionName, text: OptionText, variable: string): unknown {
  try {
    return parseOptionText(name, text, variable)
  } catch (error) {
    if (!(error instanceof UsageError)) throw error
    const [, rule = 'has an invalid value'] = /^\w+ (must be .*?), not /.exec(error.message) ?? []
    throw new UsageError(`${variable} in --env-file ${rule}`)
  }
}

/**
 * Validates the options as a whole. Errors name the configuration file, because an option may come
 * from it.
 */
function buildConfiguration(
  givenOptions: PreforkerOptions,
  rest: Omit<Configuration, 'explicitOptions' | 'options'>,
): Configuration {
  const { file } = rest
  if (servingOptionNames.every((name) => givenOptions[name] === undefined)) {
    const fileHint = file === undefined ? '' : `; ${file} does not specify one`
    throw new UsageError(
      `nothing to serve: run \`preforkd server.js\` for an app that calls listen(), or \`preforkd --handler FILE\` for a handler module${fileHint}`,
    )
  }
  try {
    return {
      ...rest,
      explicitOptions: givenOptions,
      options: parseOptions(givenOptions, usableCpus()),
    }
  } catch (error) {
    if (!(error instanceof UsageError) || file === undefined) throw error
    throw new UsageError(`${firstLineOfError(error)} (configuration file: ${file})`)
  }
}
