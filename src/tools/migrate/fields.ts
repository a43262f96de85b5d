/** Maps each field of a pm2 app to an equivalent preforkd option, or to an explanatory note. */

import { availableParallelism, homedir } from 'node:os'
import { formatDuration } from '../../options/durations.js'
import type { OptionName } from '../../options/registry.js'

/** An option and its value. `code` is source text to emit instead of the literal value. */
export interface OptionSetting {
  readonly option: OptionName
  readonly value: unknown
  readonly code?: string
}

/** The translation of a pm2 field: an option, or the text of a note. */
export type Translation = OptionSetting | string

/** Maps pm2's alternative field names to the canonical ones. */
const pm2FieldAliases: Readonly<Record<string, string>> = {
  exec: 'script',
  exec_interpreter: 'interpreter',
  interpreterArgs: 'node_args',
  interpreter_args: 'node_args',
  out: 'out_file',
  output: 'out_file',
  out_log: 'out_file',
  error: 'error_file',
  err: 'error_file',
  err_file: 'error_file',
  err_log: 'error_file',
  log: 'log_file',
  pid: 'pid_file',
  cron: 'cron_restart',
  combine_logs: 'merge_logs',
  user: 'uid',
}

/** Returns an app's fields under their canonical names, without those that are unset or false. */
export function normalizeFields(app: Readonly<Record<string, unknown>>): Map<string, unknown> {
  const enabledFields = Object.entries(app).filter(
    ([name, value]) =>
      ![undefined, null, '', false].includes(value as null) || name === 'autorestart',
  )
  return new Map(enabledFields.map(([name, value]) => [pm2FieldAliases[name] ?? name, value]))
}

/** The environment variable that holds the instance number, in preforkd and by default in pm2. */
export const instanceEnvName = 'NODE_APP_INSTANCE'

const restartNote = 'a kid that exits is restarted, with exponential backoff'
const logFormatNote = 'the log is JSON, with a timestamp in each line'
const notNeededNote = 'not needed here'

/** Notes for the pm2 fields that have no equivalent option. */
const unsupportedFieldNotes: Readonly<Record<string, string>> = {
  autorestart: restartNote,
  max_restarts: restartNote,
  min_uptime: restartNote,
  restart_delay: restartNote,
  exp_backoff_restart_delay: restartNote,
  merge_logs: logFormatNote,
  log_date_format: logFormatNote,
  time: logFormatNote,
  log_type: logFormatNote,
  exec_mode: '',
  interpreter: '',
  username: '',
  ignore_watch: '',
  watch_options: '',
  watch_delay: '',
  watch: 'for development, start it with preforkd --watch',
  increment_var: 'all kids share one port; NODE_APP_INSTANCE is the index of each, starting at 0',
  shutdown_with_message: 'the app receives SIGTERM, or SIGINT if it handles only that',
  listen_timeout: 'a kid may take as long as it needs to start, and the old kids serve until then',
  stop_exit_codes: 'a kid that exits with code 125 stops the whole server',
  disable_logs: "use logLevel 'silent'",
  treekill: notNeededNote,
  force: notNeededNote,
  vizion: notNeededNote,
  pmx: notNeededNote,
  automation: notNeededNote,
  windowsHide: notNeededNote,
  kill_retry_time: notNeededNote,
}

const optionTranslators: Readonly<Record<string, (value: unknown) => Translation>> = {
  instances: translateInstances,
  instance_var: (value) =>
    value === instanceEnvName
      ? ''
      : "the program finds it as require('node:cluster').worker.id - 1",
  max_memory_restart: (value) => ({ option: 'maxRss', value: toSize(value) }),
  wait_ready: () => ({ option: 'waitReady', value: 'on' }),
  kill_timeout: (value) => ({ option: 'stopTimeout', value: toDuration(value) }),
  uid: (value) => ({ option: 'user', value }),
  gid: (value) => ({ option: 'group', value }),
  pid_file: (value) => ({ option: 'pidFile', value: expandHome(value) }),
  cron_restart: (value) => `add this to your crontab: ${value} preforkd ctl --name NAME reload`,
}

/** Translates one field. An empty string means that it needs neither an option nor a note. */
export function translateField(field: string, value: unknown): Translation {
  return optionTranslators[field]?.(value) ?? unsupportedFieldNotes[field] ?? 'no equivalent'
}

/**
 * Translates `instances`, which pm2 counts from the number of CPUs: `max` or 0 is one per CPU, and
 * -1 leaves one CPU free.
 */
function translateInstances(input: unknown): OptionSetting {
  const number = input === 'max' ? 0 : Number(input)
  const cpuCount = availableParallelism()
  const option = 'kids'
  if (number === 0) return { option, value: cpuCount, code: 'availableParallelism()' }
  if (!(number < 0)) return { option, value: Number.isNaN(number) ? input : number }
  const code = `Math.max(1, availableParallelism() - ${-number})`
  return { option, value: Math.max(1, cpuCount + number), code }
}

/** Converts a number of milliseconds to a duration. Values with a unit are passed through. */
function toDuration(input: unknown): unknown {
  const number = typeof input === 'string' && input.trim() !== '' ? Number(input) : input
  return Number.isInteger(number) && Number(number) > 0 ? formatDuration(number as number) : input
}

/** Converts a pm2 size, in which K, M and G are binary units. */
function toSize(input: unknown): unknown {
  const [, number, unit] = /^(\d+)([KMG])B?$/i.exec(String(input)) ?? []
  if (unit !== undefined) return `${number}${unit.toUpperCase()}iB`
  return /^\d+$/.test(String(input)) ? Number(input) : input
}

/** Expands a leading `~` to the home directory, as pm2 does. */
export function expandHome(input: unknown): unknown {
  return typeof input === 'string' ? input.replace(/^~(?=\/|$)/, homedir()) : input
}
