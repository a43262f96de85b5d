/** Defines the flags of `preforkd migrate` for commander. */

import { Command } from 'commander'
import { UsageError } from '../../common/errors.js'
import type { MigrateFlags } from './migrate.js'

/** The parsed command line. */
export interface ParsedMigrateArgs extends MigrateFlags {
  /** The path of the pm2 ecosystem file. */
  readonly file: string
}

/** Creates the subcommand. `onRequest` receives the parsed command line. */
export function migrateCommand(onRequest: (migration: ParsedMigrateArgs) => void): Command {
  return new Command('migrate')
    .description('Convert a pm2 ecosystem.config.js, and print the preforkd configuration.')
    .usage('FILE [options]')
    .helpOption('--help', 'Print this help.')
    .option('--env <NAME>', 'Also include the variables of env_NAME, as pm2 does with this flag.')
    .option('--only <NAME>', 'Convert only the app with this name.')
    .allowExcessArguments()
    .addHelpText(
      'after',
      `
FILE is a JavaScript, JSON or YAML file; its code is executed. Save the result next to it:
preforkd migrate ecosystem.config.js > preforkd.config.mjs
Read the comments in the result: TODO marks what you must do yourself, GUESS what may be wrong.`,
    )
    .action((flags: MigrateFlags, { args }: Command) => {
      const [file, extraArgument] = args
      if (file === undefined)
        throw new UsageError('migrate requires a file, such as ecosystem.config.js')
      if (extraArgument !== undefined)
        throw new UsageError(`unexpected argument ${JSON.stringify(extraArgument)}`)
      onRequest({ file, ...flags })
    })
}
