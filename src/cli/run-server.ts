/** Runs one server, checks it, or prints its options, depending on the flags. */

import { exitCodes } from '../common/errors.js'
import { inheritedAddresses } from '../features/operations/service/system/handover-format.js'
import { describeIneffectiveOptions } from '../options/ineffective-options.js'
import { assertEnoughDescriptors } from '../system/processes/descriptor-limits.js'
import type { FileTrust } from '../system/processes/file-trust.js'
import {
  type Configuration,
  checkEmptyAllowFrom,
  readConfiguration,
  resolveConfigFile,
  withListenAddresses,
} from './configuration.js'
import { rejectMistakenEntry } from './missing-entry.js'
import { computeStartIdentity } from './repeated-start.js'
import type { ServerFlags } from './server-flags.js'
import type { TypedCommand } from './typed-command.js'

/** The margin that the suggested kill timeout adds to the longest possible stop. */
const stopMarginSeconds = 5

/** The arguments, environment and working directory with which the CLI was started. */
export interface Invocation {
  readonly argv: readonly string[]
  readonly env: NodeJS.ProcessEnv
  readonly cwd: string
  /** Set if the app comes from a command such as `npm start`. */
  readonly typedCommand?: TypedCommand | undefined
}

/**
 * Resolves to the exit code.
 * @throws PreforkdError; MultipleServersError if the configuration file defines several
 */
export async function runServer(
  flags: ServerFlags,
  { env, cwd, typedCommand }: Invocation,
): Promise<number> {
  assertEnoughDescriptors('server')
  // Read these now: the service removes them from the environment, and a reload must keep the same
  // addresses.
  const inheritedListeners = flags.action === 'serve' ? inheritedAddresses(env) : []
  let isFirstLoad = true
  const loadConfiguration = async (
    trust?: FileTrust,
    previousFile?: string,
  ): Promise<Configuration> => {
    const currentFlags = typedCommand?.refreshFlags(flags, trust) ?? flags
    const read = await readConfiguration(currentFlags, env, cwd, previousFile, trust)
    if (isFirstLoad) rejectMistakenEntry(currentFlags, read, cwd)
    isFirstLoad = false
    const start = computeStartIdentity(read, cwd, flags.envFiles, typedCommand)
    const configuration = { ...read, start }
    const { explicitOptions, env: known } = configuration
    if (explicitOptions.listen !== undefined || explicitOptions.app !== undefined)
      return configuration
    // Ignore PORT with --only, because several servers cannot share one port.
    return flags.only === undefined
      ? applyPortVariable(configuration, known, inheritedListeners)
      : configuration
  }
  if (flags.action === 'serve') {
    if (flags.only !== undefined) {
      const { isRepeatedStart } = await import('./multi-server/already-running.js')
      const file = resolveConfigFile(flags.config, env, cwd)
      if (await isRepeatedStart(flags, file, env)) return exitCodes.stopped
    }
    const { runService } = await import('./run-service.js')
    return runService(loadConfiguration, env, typedCommand)
  }
  const configuration = await loadConfiguration()
  if (flags.action === 'printConfig') {
    const { formatConfiguration } = await import('./print-config.js')
    process.stdout.write(formatConfiguration(configuration))
    return exitCodes.stopped
  }
  const warnings = [
    ...checkEmptyAllowFrom(configuration).map(({ message }) => message),
    ...describeIneffectiveOptions(configuration.options),
  ]
  for (const warning of warnings) process.stderr.write(`preforkd: ${warning}\n`)
  const { checkConfiguration, checkWithoutStarting, findReasonNotToStart } = await import(
    './check.js'
  )
  const reasonNotToStart = findReasonNotToStart(configuration)
  // Scripts compare the line on stdout. Advice for people goes to stderr.
  if (reasonNotToStart === undefined) {
    const advice = await checkConfiguration(configuration.explicitOptions, configuration.options)
    process.stdout.write('configuration and handler are valid\n')
    if (configuration.options.listen.length === 0)
      process.stderr.write('the app was started once in a kid, and then shut down gracefully\n')
    process.stderr.write(advice)
  } else {
    const advice = checkWithoutStarting(configuration.options)
    process.stdout.write('configuration is valid\n')
    process.stderr.write(
      `checked the options and their files, but the app was not started, because ${reasonNotToStart}\n${advice}`,
    )
  }
  const { stopDelay, stopTimeout } = configuration.options
  if (stopDelay !== undefined) {
    const maxStopSeconds = (stopDelay + stopTimeout) / 1_000
    process.stderr.write(
      `a stop takes up to ${maxStopSeconds} s: set terminationGracePeriodSeconds (Kubernetes) or TimeoutStopSec (systemd) to ${Math.ceil(maxStopSeconds) + stopMarginSeconds}\n`,
    )
  }
  return exitCodes.stopped
}

/* Derives the listen address from the PORT variable if no option sets one. */

/**
 * Platforms such as Heroku, Railway and Cloud Run set PORT and connect to it from another host.
 * Other programs use PORT for devices and pipes, so a value that is not a port number is ignored.
 *
 * An upgrade keeps `inheritedListeners`, because clients know only those, whatever PORT is now.
 */
export function applyPortVariable(
  configuration: Configuration,
  { PORT }: NodeJS.ProcessEnv,
  inheritedListeners: readonly string[],
): Configuration {
  const port = PORT?.trim()
  if (!port) return configuration
  if (!/^\d{1,5}$/.test(port) || Number(port) > 65_535) {
    const message = `PORT does not say where to listen, because ${JSON.stringify(port)} is no port`
    return {
      startupMessage: { event: 'listener.port_variable_ignored', message },
      ...configuration,
    }
  }
  if (inheritedListeners.length > 0) return withListenAddresses(configuration, inheritedListeners)
  const address = `:${port}`
  return {
    startupMessage: {
      event: 'listener.port_variable_used',
      message: `listens at ${address}, because PORT is set and nothing else says where`,
    },
    ...withListenAddresses(configuration, [address]),
  }
}
