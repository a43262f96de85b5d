/** The flags of `preforkd simulate`, for commander. Their values stay text until `simulate.ts` reads them. */

import { Command, type OptionValues } from 'commander'
import { flagName } from '../../cli/flag-names.js'
import { UsageError } from '../../errors.js'
import { defaultText, type OptionName, rowOf, textNames } from '../../options/registry.js'
import type { Subcommand } from '../../subcommand.js'
import { balances } from './sizing/balancer.js'

/** What was asked for. */
export interface Simulation {
  readonly texts: Readonly<Record<string, string>>
  /** `NAME=VALUE,VALUE` each. */
  readonly compare: readonly string[]
}

/** The values of flags that are not given. */
export const simulateDefaults = { clients: '50000', kidStarts: '60ms', seed: '1' } as const

/** The options of a server that change what is simulated. */
export const simulatedOptions: readonly OptionName[] = textNames.filter((name) => {
  return name === 'protocol' || rowOf(name).readers.includes('core')
})

// biome-ignore format: one a line
const flags: readonly (readonly [flag: string, meaning: string])[] = [
  ['--rate <N/s>', 'How many requests come, as in 300/s. They come by chance, and do not know of each other.'],
  ['--service <PARTS>', "What a request costs its kid, as in '3ms cpu + 20ms wait'."],
  ['--block <PART:TIME>', 'Some requests block their kid, as in 10%:50ms.'],
  ['--from <FILE>', 'Instead of these three: requests that were recorded.'],
  ['--timeout <TIME>', 'Clients hang up after this time. The result then includes goodput.'],
  ['--cores <N>', 'Of the machine (default: as many as this one has).'],
  ['--hosts <N>', 'How many such machines there are behind a balancer (default: 1).'],
  ['--balance <HOW>', `What the balancer does: ${balances.join(', ')} (default: round-robin).`],
  ['--clients <N>', `How many requests come in all (default: ${simulateDefaults.clients}).`],
  ['--kid-starts <TIME>', `CPU time until a new kid is up (default: ${simulateDefaults.kidStarts}).`],
  ['--target <TEXT>', "Find the smallest pool that keeps this, as in 'p99 wait < 50ms'."],
  ['--memory <SIZE>', 'What one kid needs, to say what the pool needs.'],
  ['--out <FILE>', 'Where to draw the result, as SVG.'],
  ['--seed <N>', `The same seed gives the same result (default: ${simulateDefaults.seed}).`],
  ['--config <FILE>', 'The configuration file of the server; none is read without.'],
  ['--only <NAME>', 'The server that is meant, if the file has several.'],
]

export const simulate: Subcommand = {
  names: ['simulate'],
  create: (run) => [
    simulateCommand((asked) => run(async () => (await import('../all.js')).runSimulate(asked))),
  ],
}

/** Makes the subcommand. `onAsked` gets what was asked for. */
function simulateCommand(onAsked: (simulation: Simulation) => void): Command {
  const command = new Command('simulate')
    .description('Tell how many kids and slots a load needs, without a server.')
    .usage("--rate N/s --service '3ms cpu + 20ms wait' [options]")
    .helpOption('--help', 'Print this help.')
  for (const [flag, meaning] of flags) command.option(flag, meaning)
  command.option(
    '--compare <NAME=VALUES>',
    'Simulate each of these values, as in kids=4,8. Any flag can be compared, and several.',
    (text: string, before: string[] = []) => [...before, text],
  )
  for (const name of simulatedOptions) {
    const standard = defaultText(name)
    const meaning = rowOf(name).meaning
    command.option(
      `${flagName(name)} <${rowOf(name).kind.placeholder}>`,
      standard === '' ? meaning : `${meaning} (default: ${standard})`,
    )
  }
  return command
    .addHelpText(
      'after',
      `
PARTS follow one another, with + between them. Each is a time and what it is: cpu needs a core, wait
lets the kid serve others, and block holds up the kid without a core. A time is 3ms, or it differs
from request to request: exp MEAN, lognormal MEDIAN P99, or a FILE with milliseconds in each line.`,
    )
    .action(({ compare = [], ...texts }: OptionValues, { args }: Command) => {
      const [stray] = args
      if (stray === undefined) return onAsked({ texts, compare })
      throw new UsageError(
        `unexpected argument ${JSON.stringify(stray)}: a value with blanks needs quotes, as in --service '3ms cpu + 20ms wait'`,
      )
    })
}
