/** What each first word means, with and without an app of that name. */

import { test } from 'tap'
import { commandNames } from '../../../src/cli/commands.js'
import { normalizeArgs } from '../../../src/cli/normalize-args.js'
import { findStandaloneCommand } from '../../../src/cli/standalone-commands.js'

/** The typed line, its meaning, and its meaning beside such an app if that differs. */
const meanings: readonly (readonly [string, string, string?])[] = [
  ...['ctl', 'top', 'list', 'conform', 'herd', 'migrate', 'simulate', 'completion'].map(
    (name) => [name, name] as const,
  ),
  ['help', '--help'],
  ['help herd', 'herd --help'],
  ['help stop', 'ctl stop --help'],
  ['help logs', 'standalone'],
  ['start', '', 'start'],
  ['start app.js', 'app.js'],
  ['status', 'ctl status'],
  ['stop', 'ctl stop'],
  ['reload', 'ctl reload'],
  ['restart', 'ctl restart'],
  ['ls', 'list'],
  ['ps', 'list'],
  ['monit', 'top'],
  ['version', '--version'],
  ['rollback', 'ctl rollback', 'rollback'],
  ['promote', 'ctl promote', 'promote'],
  ['logs', 'standalone', 'logs'],
  ['ctl logs', 'standalone'],
  ['startup', 'standalone', 'startup'],
]

test('commands: each first word keeps its meaning, with and without an app of that name', async (t) => {
  const withApps = t.testdir(Object.fromEntries(commandNames.map((name) => [`${name}.js`, ''])))
  for (const [line, meaning, besideApp = meaning] of meanings) {
    const argv = line.split(' ')
    const interpret = (cwd: string) =>
      findStandaloneCommand(argv, cwd) ? 'standalone' : normalizeArgs(argv, cwd).join(' ')
    t.strictSame(['/nonexistent', withApps].map(interpret), [meaning, besideApp], line)
  }
  const untested = commandNames.filter((name) => !meanings.some(([line]) => line === name))
  t.strictSame(untested, [])
})
