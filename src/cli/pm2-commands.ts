/** What preforkd does with the commands and flags that users of pm2 type from habit. Pure. */

/**
 * The arguments that do the same, or what to type instead. `name` is the word after the command.
 */
type Pm2Equivalent = readonly string[] | ((name: string, value: string | undefined) => string)

const describeEquivalent = ['ctl', 'status', '--all']
const stopEquivalent = ['ctl', 'stop']
const saveHint = () =>
  "there is nothing to save: to start this directory's servers at boot, type preforkd startup --install"
const startOrReloadHint = () =>
  "type preforkd --daemon && preforkd reload, in the directory of preforkd.config.mjs, which preforkd migrate writes from pm2's file"

const modulesHint = () =>
  'there are no modules: a daemon rotates its log, and preforkd --status PORT serves metrics'

const equivalentsByCommand = new Map<string, Pm2Equivalent>(
  Object.entries({
    describe: describeEquivalent,
    desc: describeEquivalent,
    show: describeEquivalent,
    info: describeEquivalent,
    delete: stopEquivalent,
    del: stopEquivalent,
    kill: [...stopEquivalent, '--name', 'all'],
    l: ['list'],
    jlist: ['list', '--json'],
    prettylist: ['list', '--json'],
    save: saveHint,
    dump: saveHint,
    startOrReload: startOrReloadHint,
    startOrRestart: startOrReloadHint,
    startOrGracefulReload: startOrReloadHint,
    resurrect: () =>
      'type preforkd start NAME for a stopped server, or preforkd --daemon in the directory of a configuration file; preforkd startup --install does that at boot',
    scale: (name, count) =>
      `put kids: ${/^\d+$/.test(count ?? '') ? count : 'N'} in the configuration and type preforkd reload ${name}, or type preforkd ctl resize ${count?.startsWith('-') ? '-1' : '+1'} --name ${name}, which changes kids by one until the next reload, or only maxKids if the pool autoscales`,
    flush: (name) =>
      `a daemon rotates its log at 10 MB: to skip old lines, type preforkd logs --since 5m, or truncate the log file that preforkd describe ${name} names`,
    reloadLogs: (name) => `type preforkd ctl reopen --name ${name}`,
    pid: (name) =>
      `type preforkd list for the pids of parents, or preforkd ctl kids --name ${name} for those of kids`,
    env: (name) =>
      `no values are shown, because they may be secret: see env in the configuration, or read /proc/PID/environ for a pid from preforkd ctl kids --name ${name}`,
    install: modulesHint,
    uninstall: modulesHint,
    reset: () =>
      'counters cannot be reset: they begin at zero when a single server, or a whole list, is started again',
    update: (name) =>
      `type preforkd ctl upgrade --name ${name} for a single server; stop a list of servers, and start it again`,
    sendSignal: (signal, name = 'NAME') =>
      `type preforkd ctl signal KID ${signal.replace(/^SIG/, '')} --name ${name}, with a kid's number from preforkd ctl kids --name ${name}`,
    ping: () => 'there is no central daemon: type preforkd list',
    unstartup: () =>
      'type systemctl disable --now preforkd-NAME, with --user unless root has installed the unit',
  } satisfies Record<string, Pm2Equivalent>),
)

/**
 * Returns the arguments of the equivalent command, or a sentence that says what to type. Undefined
 * if pm2 has no such command.
 */
export function translatePm2Command([command = '', ...args]: readonly string[]):
  | string[]
  | string
  | undefined {
  const equivalent = equivalentsByCommand.get(command)
  if (typeof equivalent !== 'function') return equivalent && [...equivalent, ...args]
  const [word = 'NAME', value] = args
  // pm2 also takes an id.
  const name = /^\d+$/.test(word) ? 'NAME' : word
  return `${command} is a command of pm2: ${equivalent(name, value)}`
}

/** How the equivalent differs from what a user of pm2 expects. */
export function describeDifferenceFromPm2(command: string | undefined): string | undefined {
  return equivalentsByCommand.get(command ?? '') === stopEquivalent
    ? `${command} runs stop: a server of a configuration file stays there until you remove it`
    : undefined
}

/** pm2's `--env NAME`, for a hint to repeat. Without it, the app would get other variables. */
export function findEnvFlag(args: readonly string[]): string | undefined {
  const match = / --env[ =](?:(\w[\w.:-]*) )?/.exec(` ${args.join(' ')} `)
  return match === null ? undefined : `--env ${match[1] ?? 'NAME'}`
}

/** Explains an argument that only pm2's command of the same name takes. */
export function explainControlArgs(
  ctlCommand: string | undefined,
  args: readonly string[],
): string | undefined {
  if (!['status', 'restart', 'reload', 'stop'].includes(ctlCommand ?? '')) return undefined
  const file = args.find((arg) => /^ecosystem\b.*\.([cm]?js|json|ya?ml)$/.test(arg))
  const envFlag = findEnvFlag(args)
  if (envFlag !== undefined) {
    return `unknown option --env: set env in preforkd.config.mjs, as preforkd migrate ${envFlag} ${file ?? 'FILE'} prints it, and type preforkd reload`
  }
  return (
    file &&
    `preforkd does not read ${file}: edit preforkd.config.mjs instead, and give this command the name of a server, or all`
  )
}

/** Explains a name that no running server has. pm2 also selects apps by their id and their file. */
export function explainUnknownName(name: string): string {
  return /^\d+$|\.([cm]?[jt]s|json|ya?ml)$/.test(name)
    ? 'commands take a name that preforkd list shows, or all, but no id or file'
    : `it may be stopped, and then preforkd start ${name} starts it`
}

/** What to use instead of a flag of `pm2 start` or `pm2 logs`. */
export const pm2FlagHints: ReadonlyMap<string, string> = new Map([
  ['--max-memory-restart', 'use --max-rss'],
  ['--no-autorestart', 'use --auto-restart off --kids 1'],
  ['--kill-timeout', 'use --stop-timeout'],
  ['--listen-timeout', 'use --ready-timeout'],
  ['--cron', 'use --schedule with --listen off for a job'],
  ['--cron-restart', 'use --schedule with --listen off for a job'],
  ['--cwd', 'use --chdir'],
  ['--log', 'use --log-file'],
  ['--output', 'use --log-file'],
  ['--error', 'use --log-file'],
  ['--env', 'set NODE_ENV in the shell, or use --env-file; preforkd migrate takes --env'],
  ['--time', 'every log line has its time'],
  ['--no-daemon', 'a server runs in the foreground unless you add --daemon'],
  ['--nostream', 'logs follows only with -f'],
  ['--err', 'use --level warn'],
  ['--raw', 'use --json'],
])

/** Flags that an app is unlikely to have. pm2 takes its own flags after the file too. */
const managerFlagPattern =
  /^(-i|--(name|instances|kids|daemon|watch|max-memory-restart|cron-restart|no-autorestart))(?==|$)/

/** The flags among an app's arguments, up to `--`, that seem meant for preforkd. */
export function findMisplacedFlags(args: readonly string[]): string[] {
  const ownArgs = args.includes('--') ? args.slice(0, args.indexOf('--')) : args
  return ownArgs.flatMap((arg) => managerFlagPattern.exec(arg)?.[0] ?? [])
}

/** Returns a warning if the arguments that the user typed after `app` seem meant for preforkd. */
export function describeMisplacedFlags(app: string, args: readonly string[]): string | undefined {
  const flags = findMisplacedFlags(args)
  if (flags.length === 0) return undefined
  return `warning: the app gets ${flags.join(' and ')}, like everything after its file: flags for preforkd go first, as in preforkd --daemon --name NAME ${app}`
}
