/**
 * The short help, which fits on one screen and covers the common cases. `--help all` lists every
 * option.
 */

import { alignColumns } from '../common/columns.js'

const commonFlags = [
  ['--listen PORT', 'On localhost; :PORT is public, off is for a queue worker.'],
  ['--kids N|auto', 'Number of kids, which share no memory; auto follows the load.'],
  ['--slots N', 'Connections that a kid serves at once (for a handler, 1).'],
  ['--overload MODE', 'If all are busy: graceful (clients wait) or abrupt (close).'],
  ['--name NAME', 'Name the server, for the commands below.'],
  ['-d, --daemon', 'Run in the background, with the log in a file.'],
  ['--watch', 'For development: reload when files change.'],
  ['--help all', 'List all options. For a command: preforkd help COMMAND.'],
] as const

const commandSummaries = [
  ['list, status, logs, top', 'Inspect servers; describe NAME shows more.'],
  ['reload, rollback [NAME|all]', 'Deploy; rollback needs a directory per release.'],
  ['stop, restart [NAME|all]', 'Stop or reload; ctl has more commands.'],
  ['start NAME', 'Start a stopped server again.'],
  ['startup', 'Create a systemd unit, to start at boot.'],
  ['migrate', 'Convert a pm2 configuration.'],
  ['herd', 'Load-test the thundering herd.'],
] as const

/** Returns at most 24 lines. */
export function shortHelp(): string {
  const formatList = (rows: readonly (readonly [string, string])[]) =>
    alignColumns(rows).map((line) => `  ${line}`)
  return [
    'preforkd [options] --handler FILE          call a function per TCP connection',
    'preforkd [options] SERVER.js [arguments]   run an app that calls listen()',
    'preforkd [options] npm start               run the app behind a script',
    'preforkd [options]                         run preforkd.config.mjs',
    'Options go before the app. A kid is a worker process.',
    '',
    ...formatList(commonFlags),
    'Without --kids, an app runs as one copy, and a reload makes its clients wait.',
    '',
    'Commands:',
    ...formatList(commandSummaries),
    '',
  ].join('\n')
}
