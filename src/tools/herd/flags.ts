/**
 * Defines the flags of `preforkd herd` for commander. Their values stay strings until `command.ts`
 * parses them.
 */

import { Command } from 'commander'
import { alignColumns } from '../../common/columns.js'
import { UsageError } from '../../common/errors.js'
import { type LabFlags, labDefaults, quickDefaults } from './lab/lab-options.js'
import { loadShapes } from './load-shapes.js'
import { strategies } from './strategies.js'

/** The raw flag values from the command line. */
export type HerdFlags = LabFlags & { readonly out?: string; readonly json?: boolean }

/** Creates the subcommand. `onFlags` receives the raw flag values. */
export function herdCommand(onFlags: (flagValues: HerdFlags) => void): Command {
  const describeDefault = (name: keyof typeof quickDefaults) =>
    `(default: ${labDefaults[name]}; with --quick: ${quickDefaults[name]})`
  // biome-ignore format: one flag per line
  const flags: readonly (readonly [flag: string, meaning: string])[] = [
    ['--strategies <NAMES>', `Strategies to compare, separated by commas (default: all that this machine supports; with --quick: ${quickDefaults.strategies}).`],
    ['--shapes <NAMES>', `Load shapes to run (default: all; with --quick: ${quickDefaults.shapes}).`],
    ['--kids <NUMBERS>', `Numbers of kids, 1 to 64, for every shape except sweep ${describeDefault('kids')}.`],
    ['--rounds <N>', `Number of rounds ${describeDefault('rounds')}.`],
    ['--seconds <N>', `Duration of each measurement ${describeDefault('seconds')}.`],
    ['--clients <N>', `For saturate: concurrent connections (default: ${labDefaults.clients}).`],
    ['--rate <N>', `For open and stall: connections per second (default: ${labDefaults.rate}).`],
    ['--seed <N>', 'Seed for the order of strategies and for arrivals (default: random, and printed).'],
    ['--out <DIR>', 'Directory for results.jsonl, report.html and plots; without it, no files are written.'],
    ['--json', 'Print the results as one JSON object instead of tables.'],
    ['--quick', 'A short run that finishes within a minute.'],
  ]
  const command = new Command('herd')
    .description(
      'Compare ways for kids to share a listener: how many wake up, and what that costs.',
    )
    .usage('[options]')
    .helpOption('--help', 'Print this help.')
  for (const [flag, description] of flags) command.option(flag, description)
  return command
    .addHelpText(
      'after',
      `
Strategies (full Node.js servers come last):
${formatHelpList(strategies)}

Load shapes:
${formatHelpList(loadShapes)}

All strategies run the same kids and are measured in turn. Results are medians over the rounds, with
their range. All traffic stays on loopback. Linux only. Progress goes to standard error. After Ctrl-C,
the partial results are printed and saved.`,
    )
    .action((flagValues: HerdFlags, { args }: Command) => {
      const [extraArgument] = args
      if (extraArgument === undefined) return onFlags(flagValues)
      throw new UsageError(
        `unexpected argument ${JSON.stringify(extraArgument)}: use flags to choose what to measure, as in --strategies accept,poll`,
      )
    })
}

function formatHelpList(
  rows: readonly { readonly name: string; readonly description: string }[],
): string {
  const lines = alignColumns(rows.map(({ name, description }) => [name, description]))
  return lines.map((line) => `  ${line}`).join('\n')
}
