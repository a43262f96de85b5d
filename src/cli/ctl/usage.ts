/**
 * The arguments and descriptions of the `preforkd ctl` commands, for the help, the prompt and
 * argument validation.
 */

import { alignColumns } from '../../common/columns.js'
import { throwUsageErrorIf } from '../../common/errors.js'

/** A command's arguments and its description. Arguments in brackets are optional. */
type CommandUsage = readonly [takes: string, meaning: string]

/** The parsed command line of `ctl`, `top` or `list`. */
export interface AdminInvocation {
  readonly tool: 'ctl' | 'top' | 'list'
  readonly pid?: string
  readonly name?: string
  /** The same as `name`. It is the flag that selects a server at startup. */
  readonly only?: string
  readonly control?: string
  readonly json?: boolean
  /** The duration of `ctl profile`, `ctl record` and `ctl leaks`. */
  readonly seconds?: string
  /** `force`, `strict` and `canary` select how `ctl reload` verifies the new release. */
  readonly force?: boolean
  readonly strict?: boolean
  readonly canary?: string
  /** Whether `ctl restart` passes on the caller's environment. */
  readonly updateEnv?: boolean
  /** Whether `list` includes the servers that are not running, and `status` its details. */
  readonly all?: boolean
  /** Whether `status` fails unless the server is ready. */
  readonly ready?: boolean
  /** The ctl command and its arguments; empty for the interactive prompt. */
  readonly args: readonly string[]
}

// biome-ignore format: one per line
export const commandUsages = {
  status: ['', 'Show a summary of the server.'],
  kids: ['', 'List the kids (worker processes).'],
  kid: ['N', 'Show one kid and its connections.'],
  requests: ['', 'List failed and slow requests by path.'],
  stack: ['N', 'Print the current stack trace of a kid. This pauses it briefly.'],
  profile: ['N', 'Write a CPU profile for Chrome DevTools; redirect it: > x.cpuprofile'],
  heap: ['N', 'Pause a kid and write a heap snapshot; redirect it: > x.heapsnapshot'],
  leaks: ['[N]', 'Sample one kid or all, and list the code whose allocations stay alive.'],
  record: ['', 'Record request timings for simulate --from; redirect it: > x.load'],
  listeners: ['', 'List the listeners and their queue lengths.'],
  options: ['', 'List the effective options and the source of each.'],
  open: ['', 'Print the URL of the status page, and open it in a browser if possible.'],
  events: ['[KIND ...]', 'Print recent events, then follow new ones until Ctrl-C.'],
  start: ['', 'Start a stopped server of a running list, or run a scheduled job now.'],
  reload: ['', 'Reread the configuration and replace all kids. A pool keeps serving, but the clients of one copy wait for its start.'],
  restart: ['', 'Reload. The environment stays the same, unless you add --update-env.'],
  promote: ['', 'End the running canary early and complete its reload.'],
  rollback: ['', 'Cancel a canary, or reload the previous release. Symlinks are not changed.'],
  stop: ['[now]', 'Shut down gracefully and wait for the exit; now drops all connections.'],
  upgrade: ['', 'Start a new parent from the files on disk, and wait until it is up.'],
  resize: ['+1|-1', 'Change kids by one, or only maxKids if the pool autoscales.'],
  recycle: ['N', 'Replace a kid after it has finished its connections.'],
  kill: ['N', 'Kill a kid. Its connections are lost.'],
  signal: ['N NAME', 'Send a signal to a kid, such as USR2.'],
  shed: ['[LISTENER]', 'Close the connections that are queued at a listener (numbered from 0).'],
  park: ['', 'Drain all kids but keep listening; clients wait until resume.'],
  resume: ['', 'Start kids again after park.'],
  reopen: ['', 'Reopen the log file, for log rotation.'],
  'log-level': ['LEVEL', "Change the parent's log level until the next reload."],
} as const satisfies Record<string, CommandUsage>

export type CommandName = keyof typeof commandUsages

/** These take a server's name. Without one, they apply to all servers of a configuration file. */
export const serverListCommands: readonly string[] = [
  'status',
  'start',
  'reload',
  'restart',
  'promote',
  'rollback',
  'stop',
] satisfies CommandName[]

/**
 * Moves a server's name from the arguments to `name`, as in `reload api` and `stop api now`. It
 * stays an unexpected argument if a flag selects another server. Pure.
 */
export function extractServerName(invocation: AdminInvocation): AdminInvocation {
  const { tool, args, only, control, name = only } = invocation
  throwUsageErrorIf(only !== undefined && only !== name, '--only and --name must not differ')
  const [command = ''] = args
  const index = tool === 'top' ? 0 : command === 'stop' && args[1] === 'now' ? 2 : 1
  const word = tool === 'top' || serverListCommands.includes(command) ? args[index] : undefined
  if (word !== undefined && control === undefined && (name ?? word) === word) {
    return { ...invocation, name: word, args: args.filter((_, i) => i !== index) }
  }
  return name === undefined ? invocation : { ...invocation, name }
}

/** The help text: one line per command with its description. */
export function formatCommandList(): string {
  const rows = Object.entries(commandUsages).map(([name, [argSpec, meaning]]) => [
    `${name} ${argSpec}`.trimEnd(),
    meaning,
  ])
  return alignColumns(rows)
    .map((line) => `  ${line}\n`)
    .join('')
}
