/**
 * Translates a pm2 app into validated preforkd options, with notes on the fields that have no
 * equivalent.
 */

import { existsSync } from 'node:fs'
import { basename, dirname, extname, isAbsolute, relative, resolve } from 'node:path'
import { callsClusterFork } from './cluster-forks.js'
import type { Pm2App } from './ecosystem.js'
import { fieldsOf, instanceName, outcomeOf, pathOf, type Setting } from './fields.js'
import { type NodeProgram, programOf, wordsOf } from './program.js'
import { Sheet } from './sheet.js'

/** The settings of a migrated app, or the reason why preforkd cannot run it. */
export interface Migrated {
  readonly name: string
  readonly settings: readonly Setting[]
  /** Maps the text of each note to the pm2 fields that it applies to. */
  readonly notes: ReadonlyMap<string, readonly string[]>
  readonly leftOut?: string
}

export interface Place {
  /** The directory of the ecosystem file. Generated paths are relative to it. */
  readonly directory: string
  /** The value of `--env`. */
  readonly environment: string | undefined
  /** The environment variables that the ecosystem file read while it was loaded. */
  readonly asked: ReadonlySet<string>
}

/** Fields that this file handles in combination, instead of one by one in fields.ts. */
const together = new Set([
  ...['name', 'script', 'args', 'interpreter', 'node_args', 'source_map_support', 'cwd', 'port'],
  ...['env', 'out_file', 'error_file', 'log_file'],
])

/**
 * Typical names of apps that process background jobs. pm2 does not record whether an app listens,
 * so guess from its name.
 */
const withoutClients = ['worker', 'queue', 'consumer', 'cron', 'scheduler', 'bot', 'job']
const isWithout = new RegExp(`(^|[^a-z])(${withoutClients.join('|')})s?([^a-z]|$)`, 'i')

/** An app's fields under their canonical names. */
type Fields = ReadonlyMap<string, unknown>

export function translate(app: Pm2App, place: Place): Migrated {
  const fields = fieldsOf(app)
  const sheet = new Sheet(nameOf(fields))
  const cwd = resolve(place.directory, String(pathOf(fields.get('cwd') ?? '.')))
  const program = programIn(fields, cwd)
  const { name, settings, notes } = sheet
  if (typeof program === 'string') return { name, settings, notes, leftOut: program }
  sheet.set('name', name, 'name')
  sheet.set('app', written(program.path, place), 'script')
  if (program.args.length > 0) sheet.set('appArgs', program.args, 'args')
  if (fields.has('cwd')) sheet.set('chdir', written(cwd, place), 'cwd')
  addNodeArgs(sheet, fields, program, (path) => written(resolve(cwd, path), place))
  if (!fields.has('instances')) sheet.set('kids', 1, 'instances')
  if (isWithout.test(`${name} ${basename(program.path)}`) && !fields.has('port')) {
    sheet.set('listen', 'off', 'name')
    sheet.note('its name suggests that it has no clients: remove this if it listens', 'listen')
  }
  if (isInClusterMode(fields) && callsClusterFork(program.path)) {
    sheet.set('clusterPrimary', 'off', 'exec_mode')
    sheet.note(
      'the app calls cluster.fork(), in a branch that never ran under pm2',
      'clusterPrimary',
    )
  }
  if (fields.has('wait_ready')) {
    sheet.note("remove waitReady if the app never calls process.send('ready')", 'wait_ready')
  }
  for (const [field, value] of fields) {
    if (!together.has(field) && !field.startsWith('env_')) sheet.add(outcomeOf(field, value), field)
  }
  addLog(sheet, fields, cwd, place)
  addVariables(sheet, fields, program, place)
  return { name, settings, notes }
}

/** Without `exec_mode`, pm2 chooses its cluster mode if `instances` is given. */
function isInClusterMode(fields: Fields): boolean {
  const mode = fields.get('exec_mode')
  return mode === undefined ? fields.has('instances') : /cluster/.test(String(mode))
}

function addNodeArgs(
  sheet: Sheet,
  fields: Fields,
  program: NodeProgram,
  place: (path: string) => string,
): void {
  let given = listOf(fields.get('node_args'))
  if (given.length > 0 && /ts-node$/.test(String(fields.get('interpreter')))) {
    sheet.note(
      'pass them to ts-node as environment variables, such as TS_NODE_PROJECT',
      'node_args',
    )
    given = []
  }
  if (fields.has('source_map_support')) given.push('--enable-source-maps')
  // Relative module paths are relative to the app's cwd.
  const words = [...given, ...program.nodeArgs].map((word) =>
    /^\.\.?\//.test(word) ? place(word) : word,
  )
  if (words.length > 0) sheet.set('nodeArgs', words, 'node_args')
}

/** pm2 writes up to three log files, but preforkd only one. */
function addLog(sheet: Sheet, fields: Fields, cwd: string, place: Place): void {
  const given = ['log_file', 'out_file', 'error_file'].filter((field) => fields.has(field))
  const isFile = (field: string) => !/^(true|NULL|\/dev\/null)$/.test(String(fields.get(field)))
  const first = given.find(isFile)
  if (first !== undefined) {
    const file = resolve(cwd, String(pathOf(fields.get(first))))
    sheet.set('logFile', written(file, place), first)
    if (!existsSync(dirname(file)))
      sheet.note('create its directory first; pm2 did that automatically', 'logFile')
  }
  for (const field of given) {
    if (field !== first) sheet.note('there is a single log: see logFile', field)
  }
}

function addVariables(sheet: Sheet, fields: Fields, program: NodeProgram, place: Place): void {
  const { env, inherited } = variablesOf(fields, program, place)
  if (Object.keys(env).length > 0) sheet.set('env', env, 'env')
  for (const variable of inherited) {
    sheet.note(
      'omitted, because it comes from the environment: set it there for preforkd',
      variable,
    )
  }
  for (const field of fields.keys()) {
    if (!field.startsWith('env_') || field === `env_${place.environment}`) continue
    sheet.note(`to use this one, add --env ${field.slice(4)} to migrate`, field)
  }
}

/**
 * Like pm2, defaults to the name of the script. preforkd's names are ASCII and at most 32
 * characters long.
 */
function nameOf(fields: Fields): string {
  const script = String(fields.get('script'))
  const name = String(fields.get('name') ?? basename(script, extname(script)))
  return name.replaceAll(/[^!-~]+/g, '-').slice(0, 32)
}

/** Returns the app's Node.js program, or the reason why preforkd cannot run it. */
function programIn(fields: Fields, cwd: string): NodeProgram | string {
  if (fields.get('autorestart') === false && fields.has('cron_restart')) {
    return `it is a scheduled job, so add it to your crontab: ${fields.get('cron_restart')}`
  }
  const script = String(pathOf(fields.get('script')))
  if (script === 'serve' && 'PM2_SERVE_PATH' in objectOf(fields.get('env'))) {
    return 'pm2 itself serves these files, so use nginx or another web server instead'
  }
  const interpreter = String(fields.get('interpreter') ?? 'node')
  const before = /^(none|(.*\/)?node(@.*)?)$/.test(interpreter) ? [] : [interpreter]
  // pm2 runs a `script` that contains arguments through a shell, so split it.
  const program = programOf([...before, ...wordsOf(script), ...listOf(fields.get('args'))], cwd)
  return typeof program === 'string' ? `${program}, so run it with systemd` : program
}

function listOf(given: unknown): string[] {
  if (Array.isArray(given)) return given.map(String)
  return given === undefined ? [] : wordsOf(String(given))
}

/** Makes a path relative to the ecosystem file's directory, if it is inside that directory. */
function written(path: string, { directory }: Place): string {
  const from = relative(directory, path)
  if (from === '') return '.'
  return from.startsWith('..') || isAbsolute(from) ? path : `./${from}`
}

/**
 * Returns the variables to write, and the names of those that the file only copied from its
 * environment. Those are not written, because they may be secrets.
 */
function variablesOf(
  fields: Fields,
  program: NodeProgram,
  { environment, asked }: Place,
): { env: Record<string, string>; inherited: string[] } {
  const port = fields.get('port')
  const all: Record<string, unknown> = {
    ...objectOf(fields.get('env')),
    ...(port === undefined ? {} : { PORT: port }),
    // Users rename instance_var because some package must not see NODE_APP_INSTANCE, so clear it.
    ...((fields.get('instance_var') ?? instanceName) !== instanceName && { [instanceName]: '' }),
    ...objectOf(fields.get(`env_${environment}`)),
    ...program.env,
  }
  const inherited = Object.keys(all).filter(
    (name) => all[name] === undefined || (asked.has(name) && all[name] === process.env[name]),
  )
  const given = Object.entries(all).filter(
    ([name, value]) => !inherited.includes(name) && value !== null,
  )
  return { env: Object.fromEntries(given.map(([name, value]) => [name, String(value)])), inherited }
}

function objectOf(given: unknown): object {
  return typeof given === 'object' && given !== null ? given : {}
}
