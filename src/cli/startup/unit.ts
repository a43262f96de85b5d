/** Renders the systemd unit of `preforkd startup`. Pure. */

import { UsageError } from '../../common/errors.js'
import type { Options } from '../../options/registry.js'

export interface SystemdUnitPlan {
  /** The unit's name, without `.service`. */
  readonly name: string
  /** The account of a system unit; undefined for a user unit. */
  readonly user: string | undefined
  readonly directory: string
  /** The absolute paths of Node.js and of preforkd. */
  readonly command: readonly string[]
  readonly args: readonly string[]
  readonly variables: Readonly<Record<string, string>>
  /** The options of each server. */
  readonly serverOptions: readonly Options[]
  readonly hasServerList: boolean
}

/** The first line of a unit. `--install` replaces only a file that has it. */
export const unitHeader = '# Written by preforkd startup.'

/** Added to the longest possible stop, so that preforkd's own timeouts fire first. */
const stopMarginSeconds = 10

/** @throws UsageError if a value cannot be written in a unit file */
export function renderUnit(plan: SystemdUnitPlan): string {
  const { name, user, directory, command, args, variables, serverOptions } = plan
  const stopTimesMs = serverOptions.map(({ stopDelay = 0, stopTimeout }) => stopDelay + stopTimeout)
  const stopSeconds = Math.ceil(Math.max(...stopTimesMs) / 1_000)
  const lines = [
    unitHeader,
    '[Unit]',
    `Description=${name}`,
    '# Otherwise the boot would wait for an app that cannot start. The next lines are the defaults.',
    'DefaultDependencies=no',
    `Requires=${user === undefined ? 'basic' : 'sysinit'}.target`,
    'After=basic.target',
    'Conflicts=shutdown.target',
    'Before=shutdown.target',
    // A user's systemd has no network target.
    ...(user === undefined ? [] : ['Wants=network-online.target', 'After=network-online.target']),
    '# Keep trying if the app cannot start yet.',
    'StartLimitIntervalSec=0',
    '',
    '[Service]',
    'Type=notify',
    ...(user === undefined ? [] : [`User=${renderUnquoted('user', user)}`]),
    renderDirectoryLine(directory),
    ...Object.entries(variables).map(
      ([key, value]) => `Environment=${quoteSystemdWord(`${key}=${value}`)}`,
    ),
    `ExecStart=${renderCommand([...command, ...args])}`,
    ...renderExecReload(plan),
    '# After an upgrade, systemd would not wait for the new parent to exit.',
    'ExecStop=/bin/sh -c "exec 2>/dev/null; kill $MAINPID; while kill -0 $MAINPID; do sleep 0.1; done"',
    `SyslogIdentifier=${name}`,
    '# Send SIGTERM to the parent only.',
    'KillMode=mixed',
    "# An app may migrate its database first. preforkd's readyTimeout limits a start or a reload.",
    'TimeoutStartSec=infinity',
    `TimeoutStopSec=${stopSeconds + stopMarginSeconds}`,
    'Restart=on-failure',
    'RestartSec=2',
    '# The exit code of a failed job that must not run again.',
    'RestartPreventExitStatus=125',
    '# Keep the service running if the OOM killer kills one kid.',
    'OOMPolicy=continue',
    '',
    '[Install]',
    `WantedBy=${user === undefined ? 'default' : 'multi-user'}.target`,
  ]
  // systemd takes these for invalid UTF-8, even if they are escaped.
  const invalidLine = lines.find((line) => /\p{Noncharacter_Code_Point}/u.test(line))
  if (invalidLine !== undefined) {
    throw new UsageError(`systemd cannot read a character in ${JSON.stringify(invalidLine)}`)
  }
  return `${lines.join('\n')}\n`
}

/** The line by which `--install` recognizes the unit of a directory. */
export function renderDirectoryLine(directory: string): string {
  return `WorkingDirectory=${renderUnquoted('directory', directory)}`
}

/** For a setting that takes neither quotes nor escapes. A final backslash would join two lines. */
function renderUnquoted(what: string, value: string): string {
  if (/\p{Cc}|^\s|[\\\s]$/u.test(value)) {
    throw new UsageError(`systemd cannot use the ${what} ${JSON.stringify(value)}: rename it`)
  }
  return value.replaceAll('%', '%%')
}

/** `ctl reload` waits for the result and fails with the reload, which a signal cannot do. */
function renderExecReload({ command, serverOptions, hasServerList }: SystemdUnitPlan): string[] {
  if (serverOptions.some(({ control }) => control === undefined)) {
    throw new UsageError(
      'startup requires the control socket, through which systemctl reload gets its result: remove control off',
    )
  }
  const { control = 'on' } = serverOptions[0] ?? {}
  const server =
    hasServerList || control === 'on' ? '--pid $MAINPID' : renderArguments(['--control', control])
  return [`ExecReload=${renderCommand([...command, 'ctl', 'reload'])} ${server}`]
}

/**
 * systemd allows no quotes, backslashes or control characters in the path of the program, and does
 * not unescape `$$` there. A shell executes such a path, which keeps the pid.
 */
function renderCommand(words: readonly string[]): string {
  const needsShell = /["'\\$\p{Cc}]/u.test(words[0] ?? '')
  return renderArguments(needsShell ? ['/bin/sh', '-c', 'exec "$@"', 'sh', ...words] : words)
}

/** In a command line, systemd also expands `$`. */
function renderArguments(words: readonly string[]): string {
  return words.map((word) => quoteSystemdWord(word).replaceAll('$', () => '$$')).join(' ')
}

/** Quotes one word as systemd.syntax(7) describes, and escapes the `%` of specifiers. */
function quoteSystemdWord(word: string): string {
  if (/^[\w@+=:,./-]+$/.test(word)) return word
  const escaped = word
    .replace(/["\\]/g, '\\$&')
    .replace(/\p{Cc}/gu, (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, '0')}`)
  return `"${escaped.replaceAll('%', '%%')}"`
}
