/**
 * Defines the flags of `preforkd simulate` for commander. Their values stay strings until
 * `scenarios.ts` parses them.
 */

import { Command, type OptionValues } from 'commander'
import { UsageError } from '../../common/errors.js'
import { describeDefault } from '../../options/auto.js'
import { flagName, type OptionTexts } from '../../options/option-text.js'
import {
  getOptionDefinition,
  type OptionName,
  type PreforkerOptions,
  textOptionNames,
} from '../../options/registry.js'
import { balanceAlgorithms } from './sizing/balancer.js'

/** The CLI's function that merges flags with the configuration file. */
export type ReadConfiguration = (
  flags: {
    readonly action: 'serve'
    readonly config: string | false
    readonly only: string | undefined
    readonly envFiles: readonly never[]
    readonly optionTexts: OptionTexts
  },
  env: NodeJS.ProcessEnv,
  cwd: string,
) => Promise<{ readonly explicitOptions: PreforkerOptions }>

/** The command line, with raw flag values. */
export interface SimulateRequest {
  readonly flagValues: Readonly<Record<string, string>>
  /** The values of --compare, each as `NAME=VALUE,VALUE`. */
  readonly compare: readonly string[]
}

/** The defaults of the flags, as they would be written on the command line. */
export const simulateDefaults = { clients: '50000', kidStarts: '60ms', seed: '1' } as const

/** The server options that affect the simulation. */
export const simulatedOptions: readonly OptionName[] = textOptionNames.filter((name) => {
  return name === 'protocol' || getOptionDefinition(name).consumers.includes('core')
})

// biome-ignore format: one flag per line
const flagDescriptions: readonly (readonly [flag: string, meaning: string])[] = [
  ['--rate <N/s>', 'Request rate, such as 300/s. Arrivals are random and independent (Poisson).'],
  ['--service <PARTS>', "Time that a request takes in its kid, such as '3ms cpu + 20ms wait'."],
  ['--block <PART:TIME>', 'Share of requests that block their kid, and for how long, such as 10%:50ms.'],
  ['--from <FILE>', 'Replay recorded requests, instead of --rate, --service and --block.'],
  ['--timeout <TIME>', 'Clients hang up after this time. The result then includes goodput.'],
  ['--cores <N>', 'CPU cores per host (default: as many as this machine has).'],
  ['--hosts <N>', 'Number of hosts behind a load balancer (default: 1).'],
  ['--balance <HOW>', `Load balancing algorithm: ${balanceAlgorithms.join(', ')} (default: round-robin).`],
  ['--clients <N>', `Total number of requests (default: ${simulateDefaults.clients}).`],
  ['--kid-starts <TIME>', `CPU time until a new kid is up (default: ${simulateDefaults.kidStarts}).`],
  ['--target <TEXT>', "Find the smallest pool that meets this target, such as 'p99 wait < 50ms'."],
  ['--memory <SIZE>', 'Memory per kid, used to estimate the memory of the pool.'],
  ['--out <FILE>', 'Write the result as an SVG chart to this file.'],
  ['--seed <N>', `The same seed gives the same result (default: ${simulateDefaults.seed}).`],
  ['--config <FILE>', 'Configuration file of the server; by default, none is read.'],
  ['--only <NAME>', 'The server to simulate, if the file defines several.'],
]

/** Creates the subcommand. `onRequest` receives the command line. */
export function simulateCommand(onRequest: (simulation: SimulateRequest) => void): Command {
  const command = new Command('simulate')
    .description('Estimate how many kids and slots a load needs, without running a server.')
    .usage("--rate N/s --service '3ms cpu + 20ms wait' [options]")
    .helpOption('--help', 'Print this help.')
  for (const [flag, description] of flagDescriptions) command.option(flag, description)
  command.option(
    '--compare <NAME=VALUES>',
    'Simulate each of these values, such as kids=4,8. Works for any flag, and can be repeated.',
    (text: string, before: string[] = []) => [...before, text],
  )
  for (const name of simulatedOptions) {
    const defaultValue = describeDefault(name)
    const description = getOptionDefinition(name).description
    command.option(
      `${flagName(name)} <${getOptionDefinition(name).kind.placeholder}>`,
      defaultValue === '' ? description : `${description} (default: ${defaultValue})`,
    )
  }
  return command
    .addHelpText(
      'after',
      `
PARTS are joined with +. Each is a time followed by a kind: cpu occupies a core, wait lets the kid
serve other requests, and block stalls the kid without using a core. A time is either fixed (3ms) or
random: exp MEAN, lognormal MEDIAN P99, or a FILE with one number of milliseconds per line.`,
    )
    .action(({ compare = [], ...flagValues }: OptionValues, { args }: Command) => {
      const [extraArgument] = args
      if (extraArgument === undefined) return onRequest({ flagValues, compare })
      throw new UsageError(
        `unexpected argument ${JSON.stringify(extraArgument)}: a value with spaces needs quotes, as in --service '3ms cpu + 20ms wait'`,
      )
    })
}
