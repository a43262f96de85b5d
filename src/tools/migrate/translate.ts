/** Translates a pm2 app into preforkd options, with a comment on whatever changes its meaning. */

import { availableParallelism } from 'node:os'
import { basename, dirname, resolve } from 'node:path'
import type { NodeApp } from '../../system/processes/resolve-app.js'
import { ConfigBuilder, toConfigPath } from './config-builder.js'
import type { Pm2Object } from './ecosystem.js'
import { expandHome, type Pm2Fields, toDuration, translateField } from './fields.js'
import { clearlyListens, guessWhetherAppListens } from './listen-guess.js'
import { type AppDirectories, addAppOptions, findLauncher, findNodeApp } from './node-app.js'
import { addSchedule, addScheduledRestart } from './schedules.js'
import {
  type AppSource,
  findLauncherVariables,
  hasClusterPrimaryBranch,
  scanProject,
  scanSource,
  sendsReadyMessage,
} from './source-scan.js'
import { addVariables, type MigrationContext, mergeVariables, toPm2Variables } from './variables.js'

/** An app with its name under pm2, and the name of its server. */
export interface NamedApp {
  readonly fields: Pm2Fields
  /** The same without references, and so with secrets. */
  readonly fieldsWithSecrets: Pm2Fields
  readonly pm2Name: string
  readonly name: string
}

/** Returns the app's options and comments, or why preforkd cannot run it and what to do. */
export function translateApp(
  { fields, fieldsWithSecrets, pm2Name, name }: NamedApp,
  context: MigrationContext,
): ConfigBuilder | string {
  const { ecosystem, directory, environmentName } = context
  const cron = fields.get('cron_restart')
  const cwd = resolveCwd(fields, directory)
  const nodeApp = findNodeApp(fields, cwd)
  if (typeof nodeApp === 'string') {
    return cron === undefined ? nodeApp : `${nodeApp}; its cron_restart was ${cron}`
  }
  const source = scanSource(nodeApp.path)
  const variables = mergeVariables(fields, nodeApp, ecosystem.deploy, environmentName)

  const builder = new ConfigBuilder(name)
  builder.setOption('name', name, 'name')
  if (name !== pm2Name) {
    const rule = 'a name is unique, and has at most 32 letters, digits or ASCII symbols'
    builder.addNote('name', `was ${pm2Name}, but ${rule}`)
  }
  addAppOptions(builder, fields, nodeApp, { cwd, directory })
  const isJob = isScheduledJob(fields) && !clearlyListens(source)
  if (isJob) addJobOptions(builder, fields, toConfigPath(nodeApp.path, directory))
  else addPoolSize(builder, fields)
  const listens = !isJob && addListenOption(builder, fields, nodeApp, source, variables, cwd)
  if (isInClusterMode(fields) && hasClusterPrimaryBranch(source)) {
    builder.setOption('clusterPrimary', 'off', 'exec_mode')
    builder.addNote(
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
    if (fields.has('wait_ready')) addWaitReadyOption(builder, source)
    addRestartOptions(builder, fields, listens)
  }
  // pm2 stops every app with SIGINT.
  builder.setOption('stopSignal', 'SIGINT', 'script')
  if (fields.get('treekill') !== false) builder.setOption('killChildren', 'on', 'treekill')
  addFileOptions(builder, fields, { cwd, directory })
  addVariables(builder, fields, variables, context)
  const realNodeApp = findNodeApp(fieldsWithSecrets, cwd)
  builder.pm2Variables = toPm2Variables(
    mergeVariables(
      fieldsWithSecrets,
      typeof realNodeApp === 'string' ? nodeApp : realNodeApp,
      ecosystem.withRealValues.deploy,
      environmentName,
    ),
  )
  for (const variable of isPackageCommand(nodeApp) ? [] : findLauncherVariables(source)) {
    if (variable in variables) continue
    builder.addTodo(
      variable,
      'the app reads this variable, which only pm2 or npm sets: add it to env',
    )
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

/**
 * Translates `instances`, which pm2 counts from the number of CPUs: 0 or a word such as `max` is
 * one per CPU, and -1 leaves one CPU free.
 */
function addPoolSize(builder: ConfigBuilder, fields: Pm2Fields): void {
  const count = Number.parseInt(String(fields.get('instances') ?? 1), 10) || 0
  if (count === 1) addOneInstance(builder, fields)
  else if (count > 1) builder.setOption('kids', count, 'instances')
  else {
    const code =
      count === 0 ? 'availableParallelism()' : `Math.max(1, availableParallelism() - ${-count})`
    builder.setOption('kids', Math.max(1, availableParallelism() + count), 'instances', code)
  }
}

/**
 * One instance overlaps with its successor only in `pm2 reload` in cluster mode. `instances: 1`
 * alone selects that mode too, but does not show that the app can run twice.
 */
function addOneInstance(builder: ConfigBuilder, fields: Pm2Fields): void {
  if (fields.has('exec_mode') && isInClusterMode(fields)) {
    builder.setOption('kids', 1, 'instances')
    builder.addNote(
      'kids',
      'two copies overlap in a restart, as in pm2 reload: if the app must not run twice, use single instead',
    )
  } else {
    builder.setOption('single', true, 'instances')
    builder.addNote(
      'single',
      'the old copy exits before the new one starts: if the app can run twice, use kids: 1 instead for overlapping reloads',
    )
  }
}

function hasAutoRestart(fields: Pm2Fields): boolean {
  return fields.get('autorestart') !== false && String(fields.get('max_restarts')) !== '0'
}

function stopsAfterSuccess(fields: Pm2Fields): boolean {
  return [fields.get('stop_exit_codes')].flat().some((code) => String(code) === '0')
}

/** Whether pm2 starts the app at set times, and lets it end. */
export function isScheduledJob(fields: Pm2Fields): boolean {
  return fields.has('cron_restart') && (!hasAutoRestart(fields) || stopsAfterSuccess(fields))
}

/** The fields that `addJobOptions` translates for a job. */
const jobFields = ['max_restarts', 'stop_exit_codes']

function addJobOptions(builder: ConfigBuilder, fields: Pm2Fields, script: string): void {
  builder.setOption('listen', 'off', 'cron_restart')
  if (!addSchedule(builder, fields.get('cron_restart'), script)) {
    builder.setOption('autoRestart', 'off', 'autorestart')
  }
  if (String(fields.get('instances') ?? 1) !== '1') {
    builder.addTodo('instances', 'each run is one process: list one job for each that you need')
  }
  if (hasAutoRestart(fields)) {
    builder.addTodo('stop_exit_codes', 'a failed run is not repeated before its next time')
  }
}

function isPackageCommand({ path }: NodeApp): boolean {
  return path.includes('/node_modules/')
}

/** Returns whether the app is taken for a server. */
function addListenOption(
  builder: ConfigBuilder,
  fields: Pm2Fields,
  nodeApp: NodeApp,
  source: AppSource,
  variables: Pm2Object,
  cwd: string,
): boolean {
  const launcher = findLauncher(nodeApp)
  if (launcher !== undefined) {
    builder.setOption('listen', 'off', 'script')
    builder.addTodo(
      'listen',
      `${launcher} runs the app in a child process, so a reload refuses clients: set app to the server's own entry file, and remove listen`,
    )
    return false
  }
  const { isServer, reason } = guessWhetherAppListens({
    appAndScriptNames: `${builder.name} ${basename(nodeApp.path)}`,
    hasPort:
      Object.keys(variables).some((name) => /^((HTTPS?|APP|API|SERVER)_)?PORT$/i.test(name)) ||
      nodeApp.args.some((arg) => /^(-p|--port)(=|$)/.test(arg)),
    isClustered:
      isInClusterMode(fields) && (fields.has('exec_mode') || Number(fields.get('instances')) !== 1),
    isPackageCommand: isPackageCommand(nodeApp),
    source,
    reachableSource: source.hasIndirectImports ? scanProject(cwd, nodeApp.path) : source,
  })
  if (!isServer) {
    builder.setOption('listen', 'off', 'script')
    builder.addGuess('listen', `no clients, because ${reason}; remove listen if it opens a port`)
  } else if (reason !== undefined) {
    builder.addGuess(
      'listen',
      `a server, because ${reason}; set listen to 'off' if it opens no port`,
    )
  }
  return isServer
}

/** pm2 stops waiting after `listen_timeout`, so many apps have `wait_ready` and never send it. */
function addWaitReadyOption(builder: ConfigBuilder, source: AppSource): void {
  if (source.code !== '' && !sendsReadyMessage(source)) {
    builder.addGuess(
      'wait_ready',
      "omitted, because its code has no process.send('ready'); set waitReady if a package sends it",
    )
    return
  }
  builder.setOption('waitReady', 'on', 'wait_ready')
  if (source.code === '') {
    builder.addGuess('wait_ready', "remove waitReady if the app never calls process.send('ready')")
  }
}

function addRestartOptions(builder: ConfigBuilder, fields: Pm2Fields, listens: boolean): void {
  if (!hasAutoRestart(fields)) {
    builder.setOption('autoRestart', 'off', 'autorestart')
    return
  }
  const isWorker = !listens && !stopsAfterSuccess(fields)
  if (isWorker) builder.setOption('autoRestart', 'always', 'autorestart')
  builder.setOption('retryStart', 'on', 'autorestart')
  // In pm2, exp_backoff_restart_delay overrides restart_delay.
  const delayMs = Number(fields.get('restart_delay') ?? 0)
  if (delayMs === 0) return
  if (fields.has('exp_backoff_restart_delay')) {
    builder.addNote('restart_delay', 'omitted, because exp_backoff_restart_delay overrides it')
    return
  }
  const delay = toDuration(fields.get('restart_delay'))
  builder.setOption('retryDelay', delay, 'restart_delay')
  builder.setOption('restartDelay', delay, 'restart_delay')
  const text = 'it applies only after a crash or a failed start, not after an exit with code 0'
  if (!isWorker) builder.addNote('restart_delay', text)
}

/** Adds the log and the pid file. pm2 writes up to three log files, but preforkd only one. */
function addFileOptions(
  builder: ConfigBuilder,
  fields: Pm2Fields,
  directories: AppDirectories,
): void {
  const logFields = ['log_file', 'out_file', 'error_file'].filter((field) => fields.has(field))
  const isRegularFile = (field: string) =>
    !/^(true$|NULL$|\/dev\/|\/proc\/)/.test(String(fields.get(field)))
  const logField = logFields.find(isRegularFile)
  for (const field of logFields) {
    if (field !== logField) builder.addNote(field, 'all output goes to a single log: see logFile')
  }
  for (const [option, field] of [
    ['logFile', logField],
    ['pidFile', 'pid_file'],
  ] as const) {
    if (field === undefined || !fields.has(field) || !isRegularFile(field)) continue
    const file = resolve(directories.cwd, expandHome(fields.get(field)))
    builder.setOption(option, toConfigPath(file, directories.directory), field)
    builder.directoriesToCreate.push(toConfigPath(dirname(file), directories.directory))
    if (option === 'pidFile')
      builder.addNote(field, 'it holds the pid of the parent, not of the app')
  }
}
