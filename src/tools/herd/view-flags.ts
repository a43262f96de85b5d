/**
 * Defines the flags of `preforkd herd report` and `preforkd herd watch`. Their values stay strings
 * until `view-commands.ts` parses them.
 */

import { Command } from 'commander'
import { UsageError } from '../../common/errors.js'
import type { HerdFlags } from './flags.js'

/** The subcommand that the user chose, with its raw arguments. */
export type ViewRequest =
  | { readonly subcommand: 'report'; readonly file: string; readonly out?: string | undefined }
  | { readonly subcommand: 'watch'; readonly pid: string; readonly seconds?: string | undefined }

/**
 * Creates the `report` and `watch` subcommands of `herd`. `onRequest` receives the parsed
 * arguments.
 */
export function createViewCommands(onRequest: (request: ViewRequest) => void): Command[] {
  const report = new Command('report')
    .description('Regenerate the report of a run from its results.jsonl.')
    .usage('FILE.jsonl [--out DIR]')
    .helpOption('--help', 'Print this help.')
    .argument('[FILE]')
    .option('--out <DIR>', 'Where to write report.html and plots (default: next to the file).')
    .action((_file: unknown, _flags: unknown, command: Command) => {
      onRequest({
        subcommand: 'report',
        file: singleArgument(command, 'a results file'),
        out: readFlag(command, 'out'),
      })
    })
  const watch = new Command('watch')
    .description(
      'Sample a running server once per second: the activity of its kids, and its queues.',
    )
    .usage('PID [--seconds N]')
    .helpOption('--help', 'Print this help.')
    .argument('[PID]')
    .option('--seconds <N>', 'Stop after this many seconds (default: run until SIGINT).')
    .addHelpText(
      'after',
      `
PID is the parent process of any preforking server. Its kids are its children, or its grandchildren if
it has only one child. vol/s and invol/s are voluntary and involuntary context switches per second;
each wakeup counts as a voluntary one. CPU is relative to one core. delay is the time spent runnable
but waiting for a core. Showing the queues of another user's processes requires root. Linux only.`,
    )
    .action((_pid: unknown, _flags: unknown, command: Command) => {
      onRequest({
        subcommand: 'watch',
        pid: singleArgument(command, 'the pid of a server'),
        seconds: readFlag(command, 'seconds'),
      })
    })
  return [report, watch]
}

/** `herd` has these flags too, and takes them if they come before the name of the subcommand. */
export function readFlag<Name extends keyof HerdFlags>(
  command: Command,
  name: Name,
): HerdFlags[Name] {
  return command.getOptionValue(name) ?? command.parent?.getOptionValue(name)
}

/**
 * Returns the only argument of a subcommand.
 * @throws UsageError
 */
export function singleArgument(command: Command, description: string): string {
  const [value, extra] = command.args
  if (value === undefined) throw new UsageError(`herd ${command.name()} requires ${description}`)
  if (extra !== undefined) throw new UsageError(`unexpected argument ${JSON.stringify(extra)}`)
  return value
}
