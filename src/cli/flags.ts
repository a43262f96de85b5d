/**
 * Parses the command line into an action and the raw text of each option. Never prints or exits.
 */

import { Command, CommanderError, Option } from 'commander'
import { UsageError } from '../common/errors.js'
import { packageVersion } from '../common/package.js'
import { describeDefault } from '../options/auto.js'
import { servingOptionNames } from '../options/contradictions.js'
import { logLevels } from '../options/definitions/logs.js'
import { isOpposite } from '../options/did-you-mean.js'
import { flagName, type OptionTexts } from '../options/option-text.js'
import { getOptionDefinition, type OptionName, textOptionNames } from '../options/registry.js'
import type { EnvFile } from '../parent/kids/spawn/env-files.js'
import { pm2FlagHints } from './pm2-commands.js'
import type { ServerFlags } from './server-flags.js'
import { subcommands } from './subcommands.js'

/** The parsed command line: text to print, a subcommand to run, or flags for a server. */
type ParsedCommandLine =
  | { action: 'print'; text: string }
  /** A subcommand, which resolves to the exit code. */
  | { action: 'run'; run: () => Promise<number>; warning?: string }
  | ServerFlags

/** Flags of the CLI itself, which are not server options. */
// biome-ignore format: one per line
export const cliOnlyFlags: readonly (readonly [flag: string, meaning: string])[] = [
  ['--config <FILE>', 'Configuration file (default: preforkd.config.mjs, .js or .json in the working directory).'],
  ['--no-config', 'Do not read a configuration file.'],
  ['--only <NAME>', 'Run only the server with this name, if the configuration file defines several.'],
  ['--env-file <FILE>', 'Load environment variables from a file, as Node.js does; a reload reads it again.'],
  ['--env-file-if-exists <FILE>', 'Like --env-file, but ignore a missing file.'],
  ['-d, --daemon', 'Run in the background, and return when the server is ready.'],
  ['--check', 'Check the configuration, and exit. Unless the app runs as one copy, also start one kid, without the real listeners.'],
  ['--print-config', 'Print the effective options with their sources, and the policies, and exit.'],
]

/** Parses `argv`, which excludes the program name. Throws UsageError for an unknown flag. */
export function parseFlags(argv: readonly string[]): ParsedCommandLine {
  let printedText = ''
  let runSubcommand: (() => Promise<number>) | undefined
  const rootCommand = createRootCommand(argv.some(isHelpFlag)).configureOutput({
    writeOut: (text) => {
      printedText += text
    },
    // commander also throws this text as an error, so there is no need to print it.
    writeErr: () => {},
  })
  const envFiles: EnvFile[] = []
  for (const flag of ['env-file', 'env-file-if-exists']) {
    // The order across both flags matters, and the parsed options do not preserve it.
    rootCommand.on(`option:${flag}`, (name: string) => {
      envFiles.push({ name, isRequired: flag === 'env-file' })
    })
  }
  for (const { create } of mayNeedSubcommands(argv) ? subcommands : []) {
    for (const command of create((run) => {
      runSubcommand = run
    })) {
      rootCommand.addCommand(command.copyInheritedSettings(rootCommand))
      for (const subcommand of command.commands) subcommand.copyInheritedSettings(rootCommand)
    }
  }
  let ignoredFlags: readonly string[] = []
  rootCommand.hook('preAction', (_, command) => {
    if (command !== rootCommand) ignoredFlags = forwardSelectors(rootCommand, command)
  })
  try {
    rootCommand.parse(argv, { from: 'user' })
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error
    if (error.exitCode === 0) return { action: 'print', text: printedText }
    const isSubcommand = subcommands.some(({ names }) => names.includes(argv[0] ?? ''))
    const subcommandHints = argv[0] === 'herd' ? herdFlagHints : undefined
    const errorMessage = formatCommanderError(
      error,
      isSubcommand ? subcommandHints : serverFlagHints,
    )
    // A flag before the app may be meant for another version of Node.js.
    const mayBeNodeFlag = argv[0]?.startsWith('--') && /^unknown option '[^']+'$/.test(errorMessage)
    const nodeHint = mayBeNodeFlag
      ? `: it is not an option of Node.js ${process.versions.node} either`
      : ''
    const served = servingOptionNames.find((name) => rootCommand.opts()[name] !== undefined)
    const argumentHint = mayBeNodeFlag && served ? `; ${argumentHints[served]}` : ''
    throw new UsageError(`${errorMessage}${nodeHint}${argumentHint}`)
  }
  if (runSubcommand === undefined) return toServerFlags(rootCommand, envFiles)
  if (rootCommand.opts().daemon) {
    throw new UsageError(`--daemon applies to a server, not to ${rootCommand.args[0]}`)
  }
  if (ignoredFlags.length === 0) return { action: 'run', run: runSubcommand }
  const warning = `ignoring ${ignoredFlags.join(', ')} before ${rootCommand.args[0]}: a command's own flags go after it`
  return { action: 'run', run: runSubcommand, warning }
}

/**
 * Passes on the flags before a subcommand that select a server, as in `--only mail ctl stop`.
 * Returns the other flags that stand there.
 * @throws UsageError
 */
function forwardSelectors(rootCommand: Command, command: Command): string[] {
  const selectors = ['ctl', 'top'].includes(command.name()) ? ['only', 'name', 'control'] : []
  const ignoredFlags: string[] = []
  for (const option of rootCommand.options) {
    const key = option.attributeName()
    const value: unknown = rootCommand.getOptionValue(key)
    // --config and --no-config share a key.
    if (value === undefined || option.negate !== (value === false)) continue
    const isKeyword = key === 'control' && /^(on|off|auto)$/i.test(String(value))
    if (!selectors.includes(key) || isKeyword) ignoredFlags.push(`--${option.name()}`)
    else if ((command.getOptionValue(key) ?? value) === value) command.setOptionValue(key, value)
    else throw new UsageError(`--${key} has different values before and after ${command.name()}`)
  }
  return ignoredFlags
}

/** Whether an argument may name a subcommand, or ask for the help that lists them. */
function mayNeedSubcommands(argv: readonly string[]): boolean {
  const names = subcommands.flatMap((subcommand) => subcommand.names)
  return argv.some((arg) => names.includes(arg) || isHelpFlag(arg))
}

/** `-h` may be combined with other short flags. */
function isHelpFlag(arg: string): boolean {
  return /^(--help|-\w*h)/.test(arg)
}

/**
 * Parses the arguments of a command that is not part of the root command. Returns the help text if
 * that was requested.
 * @throws UsageError
 */
export function parseCommand(command: Command, argv: readonly string[]): string | undefined {
  let helpText = ''
  const writeOut = (text: string) => {
    helpText += text
  }
  command.helpOption('-h, --help', 'Print this help.').exitOverride()
  try {
    command.configureOutput({ writeOut, writeErr: () => {} }).parse(argv, { from: 'user' })
    return undefined
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error
    if (error.exitCode === 0) return helpText
    throw new UsageError(formatCommanderError(error))
  }
}

/**
 * Removes `--daemon` from a command line that has it, as the user typed it. An upgrade runs the
 * result again, possibly with a release that has no such flag.
 */
export function removeDaemonFlag(argv: readonly string[]): string[] {
  // A switch such as `--single` may be typed without its `on`.
  const takesValue = (flag: string | undefined) =>
    createRootCommand(false).options.some(
      ({ long, required, flags }) => required && long === flag && !flags.endsWith('<on|off>'),
    )
  const words = argv[0] === 'start' ? argv.slice(1) : [...argv]
  const index = words.findIndex(
    (word, i) => /^(-d|--daemon)$/.test(word) && !takesValue(words[i - 1]),
  )
  if (index !== -1) words.splice(index, 1)
  // After `start`, an app that has become the first word cannot be taken for a command.
  return words[0] === undefined || words[0].startsWith('-') ? words : ['start', ...words]
}

const commandHint = (flag: string): string =>
  `put the whole command in quotes, as in ${flag} 'COMMAND ARGUMENT'`

/** How to pass a setting to what a flag serves. */
const argumentHints: Readonly<Record<(typeof servingOptionNames)[number], string>> = {
  handler:
    'a handler takes no arguments, but can read process.env, as in NAME=value preforkd --handler FILE',
  app: 'to pass arguments to an app, leave out --app, as in preforkd server.js ARGUMENT',
  program: commandHint('--program'),
  kid: commandHint('--kid'),
  server: commandHint('--server'),
}

/** `preforkd server.js a b` is `--app server.js` with the arguments a and b. */
function appOptionTexts(
  [app, ...args]: readonly string[],
  texts: OptionTexts,
): [string, string | string[]][] {
  if (app === undefined) return []
  const servingOption = servingOptionNames.find((name) => texts.has(name))
  if (servingOption !== undefined) {
    throw new UsageError(
      `unexpected argument ${JSON.stringify(app)}: ${argumentHints[servingOption]}`,
    )
  }
  const appTexts: [string, string | string[]][] = [['app', app]]
  return args.length === 0 ? appTexts : [...appTexts, ['appArgs', args]]
}

function toServerFlags(rootCommand: Command, envFiles: readonly EnvFile[]): ServerFlags {
  const {
    config,
    only,
    check,
    printConfig,
    envFile: _,
    envFileIfExists: __,
    daemon,
    ...texts
  } = rootCommand.opts<Record<string, string | string[] | boolean | undefined>>()
  if (check === true && printConfig === true) {
    throw new UsageError('--check and --print-config cannot be combined')
  }
  if (config === '') throw new UsageError('--config must be the path of a file, not ""')
  const flagTexts = new Map(Object.entries(texts as Record<string, string | string[]>))
  return {
    action: check === true ? 'check' : printConfig === true ? 'printConfig' : 'serve',
    config: config as string | false | undefined,
    only: only as string | undefined,
    envFiles,
    optionTexts: new Map([...flagTexts, ...appOptionTexts(rootCommand.args, flagTexts)]),
    ...(daemon === true && { isDaemon: true }),
  }
}

/**
 * Creates the root command. Subcommands such as `preforkd conform` are added later. Only the help
 * needs `withDefaults`, which parses and formats the default of every option.
 */
function createRootCommand(withDefaults: boolean): Command {
  const rootCommand = new Command('preforkd')
    .description('A preforking server and process manager for Node.js. A kid is a worker process.')
    .usage('[options] --handler FILE | [options] SERVER.js [arguments]')
    .version(packageVersion(), '-v, --version', 'Print the version.')
    .helpOption('-h, --help', 'Print this help.')
    .argument(
      '[app]',
      'Node.js app that calls listen(), followed by its arguments; the same as --app.',
    )
    .allowExcessArguments()
    .exitOverride()
    // A flag after a subcommand belongs to the subcommand, even if the root command has the same
    // flag.
    .enablePositionalOptions()
    // Arguments after the app's path are passed to it.
    .passThroughOptions()
    .helpCommand(false)
    // Without a subcommand preforkd runs a server, so commander must not report an error.
    .action(() => {})
  for (const name of textOptionNames) rootCommand.addOption(createOption(name, withDefaults))
  for (const [flag, meaning] of cliOnlyFlags) rootCommand.option(flag, meaning)
  return rootCommand.addHelpText(
    'after',
    `
TIME needs a unit (500ms, 5s, 2m, 1h), and so does SIZE (300MB, 1GiB). The overload reply may contain
the escapes \\r, \\n, \\t and \\\\. Every option except kid and protocol can also be set by an
environment variable: PREFORKD_START_KIDS sets --start-kids, and WEB_CONCURRENCY sets --kids. Separate
list items with commas. Flags override the environment, which overrides the configuration file.`,
  )
}

/** Whether the flag without a value means `on`. Such options have their placeholder in brackets. */
export function hasOptionalValue(name: OptionName): boolean {
  return getOptionDefinition(name).kind.placeholder?.startsWith('[') === true
}

function createOption(name: OptionName, withDefault: boolean): Option {
  const { kind, description } = getOptionDefinition(name)
  const defaultValue = withDefault ? describeDefault(name) : ''
  const placeholder = kind.placeholder ?? ''
  const option = new Option(
    `${flagName(name)} ${hasOptionalValue(name) ? placeholder : `<${placeholder}>`}`,
    defaultValue === '' ? description : `${description} (default: ${defaultValue})`,
  )
  if (hasOptionalValue(name)) option.preset('on')
  return kind.isList
    ? option.argParser((text: string, before: string[] = []) => [...before, text])
    : option
}

const listenHint = 'use --listen 3000 for localhost only, or --listen :3000 for all interfaces'

/** What to use instead of the flags of other servers, such as gunicorn. */
const serverFlagHints: ReadonlyMap<string, string> = new Map([
  ['--port', listenHint],
  ['-p', listenHint],
  ['--bind', listenHint],
  ['-b', listenHint],
  ['--host', 'use --listen HOST:PORT'],
  ['-w', 'use --kids for the number of workers, or --watch to reload on changes'],
  [
    '--timeout',
    'use --hang-timeout for a blocked kid, or --connection-timeout for a slow connection',
  ],
  ['--max-memory', 'use --max-rss to replace a large kid gracefully, or --kill-rss to kill it'],
  ['--min-kids', 'use --min-spare for a minimum of idle kids, or --kids 4 for a fixed number'],
  ['--socket-mode', "use --listen 'unix:/PATH?mode=0660'"],
  ['--start-timeout', 'use --ready-timeout'],
  ['--max-requests', 'use --max-connections'],
  ['--graceful-timeout', 'use --stop-timeout'],
  ['--metrics', 'use --status 9000, which serves Prometheus metrics at /metrics'],
  [
    '--log-format',
    'the log is text on a terminal, and JSON in a pipe, a file or with --log-file -',
  ],
  ['--overload-message', 'use --overload-reply'],
])

const herdHint = 'to test your own server, start it, and type preforkd herd test PORT'
const herdFlagHints = new Map(servingOptionNames.map((name) => [flagName(name), herdHint]))

/** The error for a flag without its value. It lists the choices of a placeholder such as `a|b`. */
export function describeMissingValue(flag: string, placeholder = ''): string {
  const choices = flag === '--log-level' ? logLevels : placeholder.split('|')
  if (choices.length === 1) return `${flag} requires a value`
  return `${flag} requires a value: ${choices.slice(0, -1).join(', ')} or ${choices.at(-1)}`
}

function formatCommanderError(error: CommanderError, hints?: ReadonlyMap<string, string>): string {
  const missingArgMatch = /'(--\S+) <?([^'>]*)>?' argument missing/.exec(error.message)
  if (missingArgMatch !== null)
    return describeMissingValue(missingArgMatch[1] as string, missingArgMatch[2])
  // A short flag may be joined to its value, as in `-w4`.
  const [, flag = ''] = /^error: unknown option '(--[^'=]+|-\w(?![a-z]))/.exec(error.message) ?? []
  const hint = hints?.get(flag) ?? pm2FlagHints.get(flag)
  if (hint !== undefined) return `unknown option ${flag}: ${hint}`
  return error.message
    .replace(/^error: /, '')
    .replace(/\n\(Did you mean (?:one of )?(.*)\?\)$/, (_, list: string) => {
      const words = list.split(', ').filter((word) => !isOpposite(flag, word))
      if (words.length === 0) return ''
      return `, did you mean ${words.length > 1 ? 'one of ' : ''}${words.join(', ')}?`
    })
}
