/** Translates a pm2 app into preforkd options, with a comment on whatever changes its meaning. */

import { basename, dirname, resolve } from 'node:path'
import type { NodeProgram } from '../../common/resolve-program.js'
import { ConfigBuilder, toConfigPath } from './config-builder.js'
import type { Pm2Object } from './ecosystem.js'
import { expandHome, type Pm2Fields, toDuration, translateField } from './fields.js'
import { clearlyListens, guessListening } from './listen-guess.js'
import { type AppDirectories, addProgram, findLauncher, findProgram } from './program.js'
import { addSchedule, addScheduledRestart } from './schedules.js'
import {
  type AppSource,
  findLauncherVariables,
  hasPrimaryBranch,
  scanProject,
  scanSource,
  sendsReady,
} from './source-scan.js'
import { addVariables, type MigrationContext, mergeVariables, toPm2Variables } from './variables.js'

/** An app with its name under pm2, and the name of its server. */
export interface NamedApp {
  readonly fields: Pm2Fields
  /** The same without references, and so with secrets. */
  readonly realFields: Pm2Fields
  readonly pm2Name: string
  readonly name: string
}

/** Returns the app's options and comments, or why preforkd cannot run it and what to do. */
export function translateApp(
  { fields, realFields, pm2Name, name }: NamedApp,
  context: MigrationContext,
): ConfigBuilder | string {
  const { ecosystem, directory, environment } = context
  const cron = fields.get('cron_restart')
  const cwd = resolveCwd(fields, directory)
  const program = findProgram(fields, cwd)
  if (typeof program === 'string') {
    return cron === undefined ? program : `${program}; its cron_restart was ${cron}`
  }
  const source = scanSource(program.path)
  const variables = mergeVariables(fields, program, ecosystem.deploy, environment)

  const builder = new ConfigBuilder(name)
  builder.set('name', name, 'name')
  if (name !== pm2Name) {
    const rule = 'a name is unique, and has at most 32 letters, digits or ASCII symbols'
    builder.note('name', `was ${pm2Name}, but ${rule}`)
  }
  addProgram(builder, fields, program, { cwd, directory })
  const isJob = isScheduledJob(fields) && !clearlyListens(source)
  if (isJob) addJob(builder, fields, toConfigPath(program.path, directory))
  else if (!fields.has('instances')) builder.set('kids', 1, 'instances')
  const listens = !isJob && addListen(builder, fields, program, source, variables, cwd)
  if (isInClusterMode(fields) && hasPrimaryBranch(source)) {
    builder.set('clusterPrimary', 'off', 'exec_mode')
    builder.note(
      'clusterPrimary',
      'the app calls cluster.fork() or checks isPrimary, in a branch that never ran under pm2',
    )
  }
  for (const [field, value] of fields) {
    if (field.startsWith('env_') || (isJob && jobFields.includes(field))) continue
    translateField(builder, field, value)
  }
  if (!isJob) {
    if (cron !== undefined) addScheduledRestart(builder, cron)
    if (fields.has('wait_ready')) addWaitReady(builder, source)
    addRestarts(builder, fields, listens)
  }
  if (fields.get('treekill') !== false) builder.set('killChildren', 'on', 'treekill')
  addFiles(builder, fields, { cwd, directory })
  addVariables(builder, fields, variables, context)
  const realProgram = findProgram(realFields, cwd)
  builder.pm2Variables = toPm2Variables(
    mergeVariables(
      realFields,
      typeof realProgram === 'string' ? program : realProgram,
      ecosystem.real.deploy,
      environment,
    ),
  )
  for (const variable of isPackageCommand(program) ? [] : findLauncherVariables(source)) {
    if (variable in variables) continue
    builder.todo(variable, 'the app reads this variable, which only pm2 or npm sets: add it to env')
  }
  return builder
}

/** The app's working directory, if pm2 was started in `directory`. */
export function resolveCwd(fields: Pm2Fields, directory: string): string {
  return resolve(directory, expandHome(fields.get('cwd') ?? '.'))
}

/** Without `exec_mode`, pm2 chooses its cluster mode if `instances` is given. */
function isInClusterMode(fields: Pm2Fields): boolean {
  const mode = fields.get('exec_mode')
  return mode === undefined ? fields.has('instances') : /cluster/.test(String(mode))
}

function isRestarted(fields: Pm2Fields): boolean {
  return fields.get('autorestart') !== false && String(fields.get('max_restarts')) !== '0'
}

/** Whether pm2 starts the app at set times, and lets it end. */
export function isScheduledJob(fields: Pm2Fields): boolean {
  const mayEnd = [fields.get('stop_exit_codes')].flat().some((code) => String(code) === '0')
  return fields.has('cron_restart') && (!isRestarted(fields) || mayEnd)
}

/** The fields that `addJob` translates for a job. */
const jobFields = ['instances', 'max_restarts', 'stop_exit_codes']

function addJob(builder: ConfigBuilder, fields: Pm2Fields, script: string): void {
  builder.set('listen', 'off', 'cron_restart')
  if (!addSchedule(builder, fields.get('cron_restart'), script)) {
    builder.set('autoRestart', 'off', 'autorestart')
  }
  if (String(fields.get('instances') ?? 1) !== '1') {
    builder.todo('instances', 'each run is one process: list one job for each that you need')
  }
  if (isRestarted(fields)) {
    builder.todo('stop_exit_codes', 'a failed run is not repeated before its next time')
  }
}

function isPackageCommand({ path }: NodeProgram): boolean {
  return path.includes('/node_modules/')
}

/** Returns whether the app is taken for a server. */
function addListen(
  builder: ConfigBuilder,
  fields: Pm2Fields,
  program: NodeProgram,
  source: AppSource,
  variables: Pm2Object,
  cwd: string,
): boolean {
  const launcher = findLauncher(program)
  if (launcher !== undefined) {
    builder.set('listen', 'off', 'script')
    builder.todo(
      'listen',
      `${launcher} runs the app in a child process, so a reload refuses clients: set app to the program itself, and remove listen`,
    )
    return false
  }
  const { listens, reason } = guessListening({
    names: `${builder.name} ${basename(program.path)}`,
    hasPort:
      Object.keys(variables).some((name) => /^((HTTPS?|APP|API|SERVER)_)?PORT$/i.test(name)) ||
      program.args.some((arg) => /^(-p|--port)(=|$)/.test(arg)),
    isClustered:
      isInClusterMode(fields) && (fields.has('exec_mode') || Number(fields.get('instances')) !== 1),
    isPackageCommand: isPackageCommand(program),
    source,
    reachableSource: source.hasIndirectImports ? scanProject(cwd, program.path) : source,
  })
  if (!listens) {
    builder.set('listen', 'off', 'script')
    builder.guess('listen', `no clients, because ${reason}; remove listen if it opens a port`)
  } else if (reason !== undefined) {
    builder.guess('listen', `a server, because ${reason}; set listen to 'off' if it opens no port`)
  }
  return listens
}

/** pm2 stops waiting after `listen_timeout`, so many apps have `wait_ready` and never send it. */
function addWaitReady(builder: ConfigBuilder, source: AppSource): void {
  if (source.code !== '' && !sendsReady(source)) {
    builder.guess(
      'wait_ready',
      "omitted, because its code has no process.send('ready'); set waitReady if a package sends it",
    )
    return
  }
  builder.set('waitReady', 'on', 'wait_ready')
  if (source.code === '') {
    builder.guess('wait_ready', "remove waitReady if the app never calls process.send('ready')")
  }
}

function addRestarts(builder: ConfigBuilder, fields: Pm2Fields, listens: boolean): void {
  if (!isRestarted(fields)) {
    builder.set('autoRestart', 'off', 'autorestart')
    return
  }
  builder.set('retryStart', 'on', 'autorestart')
  // In pm2, exp_backoff_restart_delay overrides restart_delay.
  const delayMs = Number(fields.get('restart_delay') ?? 0)
  if (delayMs === 0) return
  if (fields.has('exp_backoff_restart_delay')) {
    builder.note('restart_delay', 'omitted, because exp_backoff_restart_delay overrides it')
    return
  }
  builder.set('retryDelay', toDuration(fields.get('restart_delay')), 'restart_delay')
  const text = 'it applies only until the app is first up; later restarts use the usual backoff'
  if (listens) builder.note('restart_delay', text)
  else
    builder.todo('restart_delay', `${text}, so set schedule if the pause was the interval of a job`)
}

/** Adds the log and the pid file. pm2 writes up to three log files, but preforkd only one. */
function addFiles(builder: ConfigBuilder, fields: Pm2Fields, directories: AppDirectories): void {
  const logFields = ['log_file', 'out_file', 'error_file'].filter((field) => fields.has(field))
  const isRegularFile = (field: string) =>
    !/^(true$|NULL$|\/dev\/|\/proc\/)/.test(String(fields.get(field)))
  const logField = logFields.find(isRegularFile)
  for (const field of logFields) {
    if (field !== logField) builder.note(field, 'all output goes to a single log: see logFile')
  }
  for (const [option, field] of [
    ['logFile', logField],
    ['pidFile', 'pid_file'],
  ] as const) {
    if (field === undefined || !fields.has(field) || !isRegularFile(field)) continue
    const file = resolve(directories.cwd, expandHome(fields.get(field)))
    builder.set(option, toConfigPath(file, directories.directory), field)
    builder.directories.push(toConfigPath(dirname(file), directories.directory))
    if (option === 'pidFile') builder.note(field, 'it holds the pid of the parent, not of the app')
  }
}
