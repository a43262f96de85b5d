/**
 * Defines the flags of `preforkd conform` for commander. Their values stay strings until
 * `command.ts` parses them.
 */

import { Command } from 'commander'
import { UsageError } from '../../common/errors.js'
import { formatDefaultValue, getOptionDefinition } from '../../options/registry.js'

export const conformDefaults = {
  // Most protocols are line-based.
  send: 'conform\\n',
  doneTimeout: '5s',
} as const

/** Creates the subcommand. `onFlags` receives the raw flag values, keyed by camelCase name. */
export function conformCommand(onFlags: (flagValues: Record<string, string>) => void): Command {
  // biome-ignore format: one flag per line
  const flags: readonly (readonly [flag: string, meaning: string, standard?: string])[] = [
    ['--kid <COMMAND>', 'Shell command that runs the kid, as for preforkd --kid.'],
    ['--handler <FILE>', "Instead of --kid: test preforkd's own kid with this handler."],
    ['--protocol <tcp|http|scgi>', 'With --handler: the protocol of the handler.', formatDefaultValue('protocol')],
    ['--slots <N>', 'With --handler: concurrent connections per kid.', formatDefaultValue('slots')],
    ['--send <TEXT>', 'What a client sends before it closes its side of the connection.', conformDefaults.send],
    ['--ready-timeout <TIME>', 'Timeout from the start of a kid to its first line.', formatDefaultValue('readyTimeout')],
    ['--accept-timeout <TIME>', 'Timeout from an order to its answer.', String(getOptionDefinition('acceptTimeout').default)],
    ['--done-timeout <TIME>', "Timeout from a client's last byte to the end of its connection, and from leave to the kid's exit.", conformDefaults.doneTimeout],
    ['--only <TEXT>', 'Run only the cases whose title contains this text.'],
  ]
  const command = new Command('conform')
    .description('Test whether a kid conforms to the protocol, and print one line per case.')
    .usage('--kid COMMAND [options]')
    .helpOption('--help', 'Print this help.')
  for (const [flag, description, defaultValue] of flags) {
    command.option(
      flag,
      defaultValue === undefined ? description : `${description} (default: ${defaultValue})`,
    )
  }
  return command
    .addHelpText(
      'after',
      `
The kid is started as a server would start it, with two loopback listeners, and run through every
case of the protocol. A failed case shows what was expected and what happened. TIME needs a unit
(500ms, 5s). TEXT may contain the escapes \\r, \\n, \\t and \\\\.
Exit codes: 0 all cases passed, 1 a case failed, 2 usage error.`,
    )
    .action((flagValues: Record<string, string>, { args }: Command) => {
      const [extraArgument] = args
      if (extraArgument === undefined) return onFlags(flagValues)
      const suggestedCommand =
        flagValues.kid === undefined ? 'COMMAND' : `${flagValues.kid} ${args.join(' ')}`
      throw new UsageError(
        `unexpected argument ${JSON.stringify(extraArgument)}: a command with arguments needs quotes, as in --kid '${suggestedCommand}'`,
      )
    })
}
