/** Runs one server, checks it or shows its options, as the flags say. */

import { exitCodes } from '../errors.js'
import { inheritedAddresses } from '../features/service/system/testament.js'
import { hasClients } from '../options/listen-address.js'
import { ofProgram } from '../options/rows/serving.js'
import { refuseTooFewDescriptors } from '../system/processes/limits.js'
import { type Configuration, listeningAt, readConfiguration } from './configuration.js'
import type { ServerFlags } from './flags.js'
import { heedPort } from './platform-port.js'

/** How many seconds longer than its longest stop a server should have before it is killed. */
const toSpare = 5

/** Where a command was started, and how. */
export interface Start {
  readonly argv: readonly string[]
  readonly env: NodeJS.ProcessEnv
  readonly cwd: string
}

/** Resolves to the exit code. @throws PreforkdError; SeveralServers if the configuration file has more than one */
export async function runServer(flags: ServerFlags, { env, cwd }: Start): Promise<number> {
  refuseTooFewDescriptors('server')
  // The service takes what is left to it out of the environment, and a reload must listen where the start did.
  const inherited = flags.action === 'serve' ? inheritedAddresses(env) : []
  const read = async (before?: string): Promise<Configuration> => {
    const configuration = await readConfiguration(flags, env, cwd, before)
    const { given, env: known } = configuration
    if (given.listen !== undefined) return configuration
    if (given.app === undefined) {
      // Of several servers only one could have the port.
      return flags.only === undefined ? heedPort(configuration, known, inherited) : configuration
    }
    return listeningAt(configuration, [ofProgram])
  }
  if (flags.action === 'serve') {
    const { serve } = await import('./run-service.js')
    return serve(read, env)
  }
  const configuration = await read()
  if (flags.action === 'printConfig') {
    const { printConfiguration } = await import('./print-config.js')
    process.stdout.write(printConfiguration(configuration))
    return exitCodes.stopped
  }
  if (!hasClients(configuration.options)) {
    process.stdout.write('configuration is valid\n')
    process.stderr.write('the app was not started, because it would begin processing jobs\n')
    return exitCodes.stopped
  }
  const { check } = await import('./check.js')
  const memory = await check(configuration.given, configuration.options)
  // Scripts compare this line. What else is good to know is for people.
  process.stdout.write('configuration and handler are valid\n')
  if (configuration.options.listen.length === 0) {
    process.stderr.write('the app was started once in a kid, and then shut down gracefully\n')
  }
  process.stderr.write(memory)
  const { stopDelay, stopTimeout } = configuration.options
  if (stopDelay !== undefined) {
    const longest = (stopDelay + stopTimeout) / 1_000
    process.stderr.write(
      `a stop takes up to ${longest} s: set terminationGracePeriodSeconds (Kubernetes) or TimeoutStopSec (systemd) to ${Math.ceil(longest) + toSpare}\n`,
    )
  }
  return exitCodes.stopped
}
