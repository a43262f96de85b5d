/**
 * The short help, which fits on one screen and covers the common cases. `--help all` lists every
 * option.
 */

import { alignColumns } from '../common/columns.js'

const commonFlags = [
  ['--name NAME', 'Name the server, for the commands below.'],
  ['-d, --daemon', 'Run in the background, with the log in a file.'],
  ['--env-file FILE', 'Load environment variables from a file.'],
  ['--kids N|max', 'Number of kids (default: scales with the load).'],
  ['--single', 'One copy only, for an app with data in memory or a file.'],
  ['--listen off', 'For an app without clients, such as a queue worker.'],
  ['--watch', 'For development: reload when files change.'],
  ['--check', 'Check the configuration and the app, then exit.'],
  ['--help all', 'List all options. For a command: preforkd help COMMAND.'],
] as const

const commandSummaries = [
  ['list, status, logs, top', 'Inspect servers; describe NAME shows more.'],
  ['reload, rollback [NAME|all]', 'Deploy or roll back, with zero downtime.'],
  ['stop, restart [NAME|all]', 'Stop or reload; ctl has more commands.'],
  ['start NAME', 'Start a stopped server again.'],
  ['startup', 'Create a systemd unit, to start at boot.'],
  ['migrate', 'Convert a pm2 configuration.'],
  ['herd', 'Load-test the thundering herd.'],
] as const

/** Returns at most 24 lines. */
export function shortHelp(): string {
  const formatList = (rows: readonly (readonly [string, string])[]) =>
    alignColumns(rows.map(([name, meaning]) => [name, meaning])).map((line) => `  ${line}`)
  return [
    'preforkd [options] SERVER.js [arguments]   run an app that calls listen()',
    'preforkd [options] npm start               run the app behind a script',
    'preforkd [options] --handler FILE          call a function per TCP connection',
    'preforkd [options]                         run preforkd.config.mjs',
    'Options go before the app. A kid is a worker process.',
    '',
    ...formatList(commonFlags),
    '',
    'Commands:',
    ...formatList(commandSummaries),
    '',
  ].join('\n')
}
