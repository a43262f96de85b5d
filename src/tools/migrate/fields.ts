/** Reads the fields of a pm2 app as pm2 does, and translates those that stand alone. */

import { homedir } from 'node:os'
import { stringifyDuration } from '../../options/durations.js'
import type { ConfigBuilder } from './config-builder.js'
import type { Pm2Object } from './ecosystem.js'

/** An app's fields under their canonical names. */
export type Pm2Fields = ReadonlyMap<string, unknown>

/** Maps pm2's alternative field names to the canonical ones. */
const fieldAliases: ReadonlyMap<string, string> = new Map([
  ['exec', 'script'],
  ['cmd', 'script'],
  ['command', 'script'],
  ['exec_interpreter', 'interpreter'],
  ['execInterpreter', 'interpreter'],
  ['interpreterArgs', 'node_args'],
  ['interpreter_args', 'node_args'],
  ['out', 'out_file'],
  ['output', 'out_file'],
  ['out_log', 'out_file'],
  ['error', 'error_file'],
  ['err', 'error_file'],
  ['err_file', 'error_file'],
  ['err_log', 'error_file'],
  ['log', 'log_file'],
  ['pid', 'pid_file'],
  ['cron', 'cron_restart'],
  ['combine_logs', 'merge_logs'],
  ['user', 'uid'],
])

/** The fields for which `false` differs from the default. */
const fieldsTrueByDefault = new Set(['autorestart', 'autostart', 'treekill', 'source_map_support'])

/** The environment variable that holds the instance number, in preforkd and by default in pm2. */
export const instanceEnvName = 'NODE_APP_INSTANCE'

type FieldTranslator = (builder: ConfigBuilder, value: unknown, field: string) => void

/** For a field that is translated together with others, or that says nothing by itself. */
const skipField: FieldTranslator = () => {}

function translateAsNote(text: string): FieldTranslator {
  return (builder, _, field) => builder.addNote(field, text)
}

function translateAsTodo(text: string): FieldTranslator {
  return (builder, _, field) => builder.addTodo(field, text)
}

const restartNote = translateAsNote(
  'a kid that exits is restarted with backoff, and preforkd never gives up',
)
const logFormatNote = translateAsNote('the log is JSON, with a timestamp in each line')
const notNeededNote = translateAsNote('not needed here')
const monitoringNote = translateAsNote(
  "pm2's monitoring has no equivalent: see preforkd top, and status",
)

/** Every field of pm2's schema. */
const translatorsByField: ReadonlyMap<string, FieldTranslator> = new Map(
  Object.entries<FieldTranslator>({
    name: skipField,
    append_env_to_name: skipField,
    script: skipField,
    args: skipField,
    interpreter: skipField,
    node_args: skipField,
    source_map_support: skipField,
    disable_source_map_support: skipField,
    cwd: skipField,
    port: skipField,
    env: skipField,
    exec_mode: skipField,
    execute_command: skipField,
    wait_ready: skipField,
    out_file: skipField,
    error_file: skipField,
    log_file: skipField,
    pid_file: skipField,
    autostart: skipField,
    autorestart: skipField,
    restart_delay: skipField,
    treekill: skipField,
    username: skipField,
    ignore_watch: skipField,
    watch_options: skipField,
    watch_delay: skipField,
    instances: skipField,
    max_memory_restart: (builder, value, field) =>
      builder.setOption('maxRss', toSize(value), field),
    kill_timeout: (builder, value, field) =>
      builder.setOption('stopTimeout', toDuration(value), field),
    uid: (builder, value, field) => builder.setOption('user', value, field),
    gid: (builder, value, field) => builder.setOption('group', value, field),
    cron_restart: skipField,
    instance_var: (builder, value, field) => {
      if (value === instanceEnvName) return
      builder.addTodo(
        field,
        `it is not set: if the app needs the number, read ${instanceEnvName}, and stop clearing that in env`,
      )
    },
    increment_var: translateAsTodo(
      `all kids get the same value: add ${instanceEnvName} to it in the app, or list one server for each value`,
    ),
    stop_exit_codes: translateAsTodo(
      "the app is restarted after these too: exit with code 125 to stop it, or set autoRestart: 'off'",
    ),
    filter_env: translateAsTodo("kids inherit all variables: to remove one, set it to '' in env"),
    shutdown_with_message: translateAsTodo(
      'there is no such message: the app receives SIGINT, or SIGTERM if it handles only that',
    ),
    post_update: translateAsTodo('run these commands in your deploy script'),
    watch: translateAsNote(
      'files are not watched: for development, start it with preforkd --watch',
    ),
    listen_timeout: translateAsNote('an app has no time limit for its start; see readyTimeout'),
    disable_logs: translateAsNote("the log is on: use logLevel 'silent'"),
    namespace: translateAsNote('commands take the name of one server, or apply to the whole file'),
    max_restarts: restartNote,
    min_uptime: restartNote,
    exp_backoff_restart_delay: restartNote,
    merge_logs: logFormatNote,
    log_date_format: logFormatNote,
    time: logFormatNote,
    log_type: logFormatNote,
    trace: monitoringNote,
    v8: monitoringNote,
    event_loop_inspector: monitoringNote,
    deep_monitoring: monitoringNote,
    io: monitoringNote,
    disable_trace: notNeededNote,
    name_prefix: notNeededNote,
    install_url: notNeededNote,
    force: notNeededNote,
    write: notNeededNote,
    vizion: notNeededNote,
    pmx: notNeededNote,
    automation: notNeededNote,
    windowsHide: notNeededNote,
    kill_retry_time: notNeededNote,
  }),
)

/** Returns an app's fields under their canonical names, without those that are unset. */
export function normalizeFields(app: Pm2Object): Pm2Fields {
  const fields = new Map<string, unknown>()
  for (const [name, value] of Object.entries(app)) {
    // pm2 also accepts the name of each field in camel case.
    const snakeCase = name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
    const field = fieldAliases.get(name) ?? (translatorsByField.has(snakeCase) ? snakeCase : name)
    const isOff = value === false || value === 'false'
    const isUnset = value === undefined || value === null || value === ''
    if (isUnset || (isOff && !fieldsTrueByDefault.has(field))) continue
    if (field === 'cron_restart' && String(value) === '0') continue
    if (field === name || !fields.has(field)) fields.set(field, isOff ? false : value)
  }
  return fields
}

/** Adds the option or the comment for one field. */
export function translateField(builder: ConfigBuilder, field: string, value: unknown): void {
  const translate =
    translatorsByField.get(field) ?? translateAsNote('omitted, because pm2 ignores it too')
  translate(builder, value, field)
}

/** Converts a number of milliseconds to a duration. Values with a unit are passed through. */
export function toDuration(input: unknown): unknown {
  const number = typeof input === 'string' && input.trim() !== '' ? Number(input) : input
  return Number.isInteger(number) && Number(number) > 0
    ? stringifyDuration(number as number)
    : input
}

/** Converts a pm2 size, in which K, M and G are binary units. */
function toSize(input: unknown): unknown {
  const [, number, unit] = /^(\d+)([KMG])B?$/i.exec(String(input)) ?? []
  if (unit !== undefined) return `${number}${unit.toUpperCase()}iB`
  return /^\d+$/.test(String(input)) ? Number(input) : input
}

/** Expands a leading `~` to the home directory, as pm2 does. */
export function expandHome(input: unknown): string {
  return String(input).replace(/^~(?=\/|$)/, homedir())
}
