/** Maps each field of a pm2 app to an equivalent preforkd option, or to an explanatory note. */

import { availableParallelism, homedir } from 'node:os'
import { formatDuration } from '../../options/durations.js'
import type { OptionName } from '../../options/registry.js'

/** An option and its value. `code` is source text to emit instead of the literal value. */
export interface Setting {
  readonly option: OptionName
  readonly value: unknown
  readonly code?: string
}

/** The translation of a pm2 field: an option, or the text of a note. */
export type Outcome = Setting | string

/** Maps pm2's alternative field names to the canonical ones. */
const aliases: Readonly<Record<string, string>> = {
  exec: 'script',
  exec_interpreter: 'interpreter',
  ...{ interpreterArgs: 'node_args', interpreter_args: 'node_args' },
  ...{ out: 'out_file', output: 'out_file', out_log: 'out_file' },
  ...{ error: 'error_file', err: 'error_file', err_file: 'error_file', err_log: 'error_file' },
  ...{ log: 'log_file', pid: 'pid_file', cron: 'cron_restart', combine_logs: 'merge_logs' },
  user: 'uid',
}

/** Returns an app's fields under their canonical names, without those that are unset or false. */
export function fieldsOf(app: Readonly<Record<string, unknown>>): Map<string, unknown> {
  const given = Object.entries(app).filter(
    ([name, value]) =>
      ![undefined, null, '', false].includes(value as null) || name === 'autorestart',
  )
  return new Map(given.map(([name, value]) => [aliases[name] ?? name, value]))
}

/** The environment variable that holds the instance number, in preforkd and by default in pm2. */
export const instanceName = 'NODE_APP_INSTANCE'

const replaced = 'a kid that exits is restarted, with exponential backoff'
const oneLog = 'the log is JSON, with a timestamp in each line'
const notNeeded = 'not needed here'

/** Notes for the pm2 fields that have no equivalent option. */
const notes: Readonly<Record<string, string>> = {
  ...{ autorestart: replaced, max_restarts: replaced, min_uptime: replaced },
  ...{ restart_delay: replaced, exp_backoff_restart_delay: replaced },
  ...{ merge_logs: oneLog, log_date_format: oneLog, time: oneLog, log_type: oneLog },
  ...{ exec_mode: '', interpreter: '', username: '', ignore_watch: '', watch_options: '' },
  watch_delay: '',
  watch: 'for development, start it with preforkd --watch',
  increment_var: 'all kids share one port; NODE_APP_INSTANCE is the index of each, starting at 0',
  shutdown_with_message: 'the app receives SIGTERM, or SIGINT if it handles only that',
  listen_timeout: 'a kid may take as long as it needs to start, and the old kids serve until then',
  stop_exit_codes: 'a kid that exits with code 125 stops the whole server',
  disable_logs: "use logLevel 'silent'",
  ...{ treekill: notNeeded, force: notNeeded, vizion: notNeeded, pmx: notNeeded },
  ...{ automation: notNeeded, windowsHide: notNeeded, kill_retry_time: notNeeded },
}

const options: Readonly<Record<string, (value: unknown) => Outcome>> = {
  instances: kidsOf,
  instance_var: (value) =>
    value === instanceName ? '' : "the program finds it as require('node:cluster').worker.id - 1",
  max_memory_restart: (value) => ({ option: 'maxRss', value: sizeOf(value) }),
  wait_ready: () => ({ option: 'waitReady', value: 'on' }),
  kill_timeout: (value) => ({ option: 'stopTimeout', value: durationOf(value) }),
  uid: (value) => ({ option: 'user', value }),
  gid: (value) => ({ option: 'group', value }),
  pid_file: (value) => ({ option: 'pidFile', value: pathOf(value) }),
  cron_restart: (value) => `add this to your crontab: ${value} preforkd ctl --name NAME reload`,
}

/** Translates one field. An empty string means that it needs neither an option nor a note. */
export function outcomeOf(field: string, value: unknown): Outcome {
  return options[field]?.(value) ?? notes[field] ?? 'no equivalent'
}

/**
 * Translates `instances`, which pm2 counts from the number of CPUs: `max` or 0 is one per CPU, and
 * -1 leaves one CPU free.
 */
function kidsOf(given: unknown): Setting {
  const number = given === 'max' ? 0 : Number(given)
  const cores = availableParallelism()
  const option = 'kids'
  if (number === 0) return { option, value: cores, code: 'availableParallelism()' }
  if (!(number < 0)) return { option, value: Number.isNaN(number) ? given : number }
  const code = `Math.max(1, availableParallelism() - ${-number})`
  return { option, value: Math.max(1, cores + number), code }
}

/** Converts a number of milliseconds to a duration. Values with a unit are passed through. */
function durationOf(given: unknown): unknown {
  const number = typeof given === 'string' && given.trim() !== '' ? Number(given) : given
  return Number.isInteger(number) && Number(number) > 0 ? formatDuration(number as number) : given
}

/** Converts a pm2 size, in which K, M and G are binary units. */
function sizeOf(given: unknown): unknown {
  const [, number, unit] = /^(\d+)([KMG])B?$/i.exec(String(given)) ?? []
  if (unit !== undefined) return `${number}${unit.toUpperCase()}iB`
  return /^\d+$/.test(String(given)) ? Number(given) : given
}

/** Expands a leading `~` to the home directory, as pm2 does. */
export function pathOf(given: unknown): unknown {
  return typeof given === 'string' ? given.replace(/^~(?=\/|$)/, homedir()) : given
}
