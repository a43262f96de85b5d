/**
 * Defines the flags of `preforkd herd` for commander. Their values stay strings until `command.ts`
 * parses them.
 */

import { Command } from 'commander'
import { aligned } from '../../columns.js'
import { UsageError } from '../../errors.js'
import type { Subcommand } from '../../subcommand.js'
import { type LabTexts, labDefaults, quickDefaults } from './lab/lab-options.js'
import { shapes } from './shapes.js'
import { showingCommands } from './showing-flags.js'
import { strategies } from './strategies.js'

/** The raw flag values from the command line. */
export type HerdTexts = LabTexts & { readonly out?: string }

export const herd: Subcommand = {
  names: ['herd'],
  create: (run) => {
    const herd = herdCommand((asked) => run(async () => (await import('../all.js')).runHerd(asked)))
    const showing = showingCommands((asked) =>
      run(async () => (await import('../all.js')).runShowing(asked)),
    )
    for (const each of showing) herd.addCommand(each)
    return [herd]
  },
}

/** Creates the subcommand. `onFlags` receives the raw flag values. */
function herdCommand(onTexts: (texts: HerdTexts) => void): Command {
  const standard = (name: keyof typeof quickDefaults) =>
    `(default: ${labDefaults[name]}; with --quick: ${quickDefaults[name]})`
  // biome-ignore format: one flag per line
  const flags: readonly (readonly [flag: string, meaning: string])[] = [
    ['--strategies <NAMES>', 'Strategies to compare, separated by commas (default: all that this machine supports).'],
    ['--shapes <NAMES>', `Load shapes to run (default: all; with --quick: ${quickDefaults.shapes}).`],
    ['--kids <NUMBERS>', `Numbers of kids, 1 to 64, for every shape except sweep ${standard('kids')}.`],
    ['--rounds <N>', `Number of rounds, each in a different order ${standard('rounds')}.`],
    ['--seconds <N>', `Duration of each measurement ${standard('seconds')}.`],
    ['--clients <N>', `For saturate: concurrent connections (default: ${labDefaults.clients}).`],
    ['--rate <N>', `For open and stall: connections per second (default: ${labDefaults.rate}).`],
    ['--seed <N>', 'Seed for the order of strategies and for arrivals (default: random, and printed).'],
    ['--out <DIR>', 'Directory for results.jsonl, report.html and plots; without it, no files are written.'],
    ['--quick', 'A short run that finishes within a minute.'],
  ]
  const command = new Command('herd')
    .description(
      'Compare ways for kids to share a listener: how many wake up, and what that costs.',
    )
    .usage('[options]')
    .helpOption('--help', 'Print this help.')
  for (const [flag, meaning] of flags) command.option(flag, meaning)
  return command
    .addHelpText(
      'after',
      `
Strategies (full Node.js servers come last):
${listed(strategies)}

Load shapes:
${listed(shapes)}

All strategies run the same kids and are measured in turn. Results are medians over the rounds, with
their range. All traffic stays on loopback. Linux only. Progress goes to standard error. After Ctrl-C,
the partial results are printed and saved.`,
    )
    .action((texts: HerdTexts, { args }: Command) => {
      const [stray] = args
      if (stray === undefined) return onTexts(texts)
      throw new UsageError(
        `unexpected argument ${JSON.stringify(stray)}: use flags to choose what to measure, as in --strategies accept,poll`,
      )
    })
}

function listed(rows: readonly { readonly name: string; readonly meaning: string }[]): string {
  const lines = aligned(rows.map(({ name, meaning }) => [name, meaning]))
  return lines.map((line) => `  ${line}`).join('\n')
}
