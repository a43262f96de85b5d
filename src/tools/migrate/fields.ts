/** What becomes of each field of a pm2 app: an option with the same meaning, or a note. */

import { availableParallelism, homedir } from 'node:os'
import { formatDuration } from '../../options/durations.js'
import type { OptionName } from '../../options/registry.js'

/** The value of an option, and how to write it if that is not the value itself. */
export interface Setting {
  readonly option: OptionName
  readonly value: unknown
  readonly code?: string
}

/** An option, or a note in words. */
export type Outcome = Setting | string

/** Other names of pm2 for its fields. */
const aliases: Readonly<Record<string, string>> = {
  exec: 'script',
  exec_interpreter: 'interpreter',
  ...{ interpreterArgs: 'node_args', interpreter_args: 'node_args' },
  ...{ out: 'out_file', output: 'out_file', out_log: 'out_file' },
  ...{ error: 'error_file', err: 'error_file', err_file: 'error_file', err_log: 'error_file' },
  ...{ log: 'log_file', pid: 'pid_file', cron: 'cron_restart', combine_logs: 'merge_logs' },
  user: 'uid',
}

/** The fields of an app by their usual names, without those that are off. */
export function fieldsOf(app: Readonly<Record<string, unknown>>): Map<string, unknown> {
  const given = Object.entries(app).filter(
    ([name, value]) =>
      ![undefined, null, '', false].includes(value as null) || name === 'autorestart',
  )
  return new Map(given.map(([name, value]) => [aliases[name] ?? name, value]))
}

/** The variable in which pm2 and preforkd number the processes, unless pm2 is given another. */
export const instanceName = 'NODE_APP_INSTANCE'

const replaced = 'a kid that exits is restarted, with exponential backoff'
const oneLog = 'the log is JSON, with a timestamp in each line'
const notNeeded = 'not needed here'

/** Fields that are no options. */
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

/** What becomes of a field; an empty text if there is nothing to say. */
export function outcomeOf(field: string, value: unknown): Outcome {
  return options[field]?.(value) ?? notes[field] ?? 'no equivalent'
}

/** pm2 counts from the cores: `max` or 0 is one for each, and -1 leaves one free. */
function kidsOf(given: unknown): Setting {
  const number = given === 'max' ? 0 : Number(given)
  const cores = availableParallelism()
  const option = 'kids'
  if (number === 0) return { option, value: cores, code: 'availableParallelism()' }
  if (!(number < 0)) return { option, value: Number.isNaN(number) ? given : number }
  const code = `Math.max(1, availableParallelism() - ${-number})`
  return { option, value: Math.max(1, cores + number), code }
}

/** Milliseconds, or a number with a unit that is the same here. */
function durationOf(given: unknown): unknown {
  const number = typeof given === 'string' && given.trim() !== '' ? Number(given) : given
  return Number.isInteger(number) && Number(number) > 0 ? formatDuration(number as number) : given
}

/** The units of pm2 are binary. */
function sizeOf(given: unknown): unknown {
  const [, number, unit] = /^(\d+)([KMG])B?$/i.exec(String(given)) ?? []
  if (unit !== undefined) return `${number}${unit.toUpperCase()}iB`
  return /^\d+$/.test(String(given)) ? Number(given) : given
}

/** pm2 knows the home directory as `~`. */
export function pathOf(given: unknown): unknown {
  return typeof given === 'string' ? given.replace(/^~(?=\/|$)/, homedir()) : given
}
