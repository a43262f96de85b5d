/** The help that fits a screen: what most people need. `--help all` has every option. */

import { aligned } from '../columns.js'

const text = [
  ['--handler FILE', 'A module that serves; an HTTP app with --protocol http.'],
  ['--listen ADDRESS', '8000 (only this machine), :8000 (all), unix:/PATH.'],
  ['--kids N', 'How many processes serve (default: as many as needed).'],
  ['--slots N', 'How many connections a kid serves at once.'],
  ['--log-file FILE', 'Where the log goes, instead of standard error.'],
  ['--access-log FILE|-', 'A line for each request.'],
  ['--watch', 'While developing: reload when files change.'],
  ['--check', 'Check configuration and handler, and stop.'],
  ['--help all', 'All options, and where else they can be given.'],
] as const

const commands = [
  ['status, list, top', 'What runs, and how it goes.'],
  ['reload, rollback, stop', 'Deploy, go back or stop, and lose no request.'],
  ['ctl', 'All that a running server can be asked for.'],
  ['simulate', 'Tell how many kids and slots a load needs.'],
  ['migrate', 'Translate the configuration of another server.'],
  ['help COMMAND', 'More on one of them.'],
] as const

/** At most 24 lines. */
export function shortHelp(): string {
  const list = (rows: readonly (readonly [string, string])[]) =>
    aligned(rows.map(([name, meaning]) => [name, meaning])).map((line) => `  ${line}`)
  return [
    'preforkd [options] SERVER.js [arguments]   serves a program that listens',
    'preforkd [options] --handler FILE          serves a module',
    '',
    ...list(text),
    '',
    'Commands:',
    ...list(commands),
    '',
  ].join('\n')
}
