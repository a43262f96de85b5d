/** Defines the flags of `preforkd herd test` for commander. */

import { Command } from 'commander'
import { readFlag, singleArgument } from '../view-flags.js'

/** The raw values from the command line. */
export interface HerdTestFlags {
  readonly address: string
  readonly send?: string
  readonly out?: string | undefined
  readonly json?: boolean | undefined
  readonly strict?: boolean
}

/** The exit codes of `--strict`. They differ from those of all errors. */
export const strictExitCodes = { noHerd: 0, herd: 5, noVerdict: 6 } as const

/** Creates the `test` subcommand of `herd`. */
export function herdTestCommand(onFlags: (flags: HerdTestFlags) => void): Command {
  return new Command('test')
    .description('Find out whether a server on this machine has a thundering herd.')
    .usage('ADDRESS [options]')
    .helpOption('--help', 'Print this help.')
    .argument('[ADDRESS]')
    .option(
      '--send <TEXT>',
      'What to send to a port or a Unix socket, with the escapes \\r, \\n, \\t, \\\\ and \\xHH (default: nothing).',
    )
    .option('--out <DIR>', 'Directory for report.html and its plots.')
    .option('--json', 'Print the result as one JSON object.')
    .option(
      '--strict',
      `Exit with ${strictExitCodes.herd} for a herd, and with ${strictExitCodes.noVerdict} if the test cannot tell.`,
    )
    .addHelpText(
      'after',
      `
ADDRESS is an http:// URL, a PORT, [tcp://]HOST:PORT or the path of a Unix socket.
The server may be written in any language. It gets fewer than 600 connections,
at most 64 at a time, within 15 s. Run this as the server's user or as root.
Without --strict, every verdict exits with 0. Linux only.`,
    )
    .action((_address: unknown, flags: Omit<HerdTestFlags, 'address'>, command: Command) => {
      onFlags({
        ...flags,
        json: readFlag(command, 'json'),
        out: readFlag(command, 'out'),
        address: singleArgument(command, 'the address of a server, such as http://localhost:8000/'),
      })
    })
}
