/** The commands of `preforkd ctl`: what each takes and means. For the help, the prompt and the commands themselves. */

import { aligned } from '../../../columns.js'

/** The words that a command takes, and its meaning. Words in brackets may be missing. */
type Usage = readonly [takes: string, meaning: string]

/** What was asked for. */
export interface Steering {
  readonly tool: 'ctl' | 'top' | 'list'
  readonly pid?: string
  readonly name?: string
  readonly control?: string
  readonly json?: boolean
  /** For how long `ctl profile` and `ctl record` look. */
  readonly seconds?: string
  /** How `ctl reload` proves the new release. */
  readonly force?: boolean
  readonly canary?: string
  /** The command of `ctl` with its arguments; none for the prompt. */
  readonly args: readonly string[]
}

// biome-ignore format: one a line
export const usages = {
  status: ['', 'The server in a few lines.'],
  kids: ['', 'A line for each kid.'],
  kid: ['N', 'One kid, and its connections.'],
  requests: ['', 'Which requests failed and which were slow, by their paths, and since when.'],
  stack: ['N', 'In which functions a kid is now. This interrupts it for a moment.'],
  profile: [
    'N',
    'What a kid computes, for --seconds 5: > x.cpuprofile, for the DevTools of Chrome.',
  ],
  heap: ['N', 'What is in the memory of a kid, which stands still: > x.heapsnapshot.'],
  record: ['', 'What requests cost, for --seconds 60: > x.load, for preforkd simulate --from.'],
  listeners: ['', 'The listeners, and how many connections wait there.'],
  options: ['', 'The options in force, and where each comes from.'],
  open: ['', 'The address of the status page, which is opened if there is a browser.'],
  events: ['[KIND ...]', 'What has happened lately, and what happens: until Control-C.'],
  reload: ['', 'Read the configuration again and replace all kids; waits until they are up.'],
  promote: ['', 'Complete the reload whose canary is running.'],
  rollback: ['', 'End a canary, or reload the previous release; the symlink stays as it is.'],
  stop: ['[now]', 'Stop, and wait for the end; now: drop all connections.'],
  upgrade: ['', 'Start a new parent from the files on disk; waits until it is up.'],
  resize: ['+1|-1', 'One kid more or less.'],
  recycle: ['N', 'Replace a kid when it has finished its connections.'],
  kill: ['N', 'Kill a kid. Its connections are lost.'],
  signal: ['N NAME', 'Send a signal to a kid, such as USR2.'],
  shed: ['[LISTENER]', 'Close the connections that wait at a listener, by its number from 0 on.'],
  park: ['', 'Let all kids leave; clients wait.'],
  resume: ['', 'Start kids again after park.'],
  reopen: ['', 'Open the log file again by its name.'],
  'log-level': ['LEVEL', 'Change what the parent logs, until the next reload.'],
} as const satisfies Record<string, Usage>

export type CommandName = keyof typeof usages

/** The commands and their meanings, a line each. */
export function commandList(): string {
  const rows = Object.entries(usages).map(([name, [takes, meaning]]) => [
    `${name} ${takes}`.trimEnd(),
    meaning,
  ])
  return aligned(rows)
    .map((line) => `  ${line}\n`)
    .join('')
}
