/**
 * Runs a command on the servers of a list. A running server gets the command itself, and its
 * supervisor does the rest: it starts servers, and keeps stopped ones from restarting.
 */

import { firstLineOfError, PreforkdError, UsageError } from '../../common/errors.js'
import type { ListChanges } from '../../features/admin/list-report.js'
import { writeErrorLines } from '../../system/processes/journal.js'
import { printNotice } from '../notices.js'
import { ctlExitCodes, ignoreExitedServer, NoServerError } from './client.js'
import { assertOnlyNow, type CommandContext, printSlowStarts, runCtlCommand } from './commands.js'
import { type FoundSupervisor, findServers, haveSameOwner } from './discovery.js'
import { findSkippedInRollback } from './list-rollback.js'
import { isAboutToStart, phaseByState } from './member-states.js'
import type { CommandTarget, CommandTargets } from './targets.js'

type ListCommandContext = Omit<CommandContext, 'controlClient'>

/** What a command does for one server. */
interface ServerTask {
  readonly name: string
  run(context: ListCommandContext): Promise<void>
}

interface StartResponse {
  readonly pid?: number
  readonly warnings?: readonly string[]
}

/** Half the time after which a server reports a slow start. */
const subscribeDelayMs = 5_000

const writeToStderr = (text: string) => void process.stderr.write(`${text}\n`)

/**
 * Resolves to the exit code of the first server that failed. With only one server, its error is
 * thrown.
 */
export async function runOnTargets(
  targets: CommandTargets,
  command: string,
  context: ListCommandContext,
): Promise<number> {
  const { servers, supervisor, selectionKind } = targets
  assertOnlyNow(context.args)
  if (supervisor === undefined || selectionKind === 'server') {
    const tasks = servers.map((target) => createTask(targets, target, command))
    return runTasks(tasks, command, context)
  }
  if (command === 'reload' || command === 'restart')
    return reloadList(targets, supervisor, command, context)
  const skipReasons = command === 'rollback' ? await findSkippedInRollback(servers) : undefined
  const tasks = servers.flatMap((target) => {
    const skipReason = skipReasons?.get(target.name)
    if (skipReason !== undefined) return createSkippedTask(target.name, skipReason)
    return commandAppliesTo(targets, target, command) ? createTask(targets, target, command) : []
  })
  const exitCode = await runTasks(tasks, command, context)
  const hasRunningServer = servers.some(({ controlClient }) => controlClient !== undefined)
  if (command !== 'status' && tasks.length === 0)
    throw new NoServerError(`no server of ${supervisor.report.file} is running`)
  return command === 'status' && !hasRunningServer ? ctlExitCodes.noServer : exitCode
}

/** Runs a command on one group after another, even if one fails. Resolves like `runOnTargets`. */
export async function runOnServerGroups(
  groups: readonly CommandTargets[],
  command: string,
  context: ListCommandContext,
): Promise<number> {
  let exitCode: number = ctlExitCodes.done
  for (const [index, group] of groups.entries()) {
    if (index > 0 && command === 'status' && !context.json) context.write('\n')
    const groupExitCode = await runOnTargets(group, command, context).catch((error: unknown) => {
      if (!(error instanceof PreforkdError) || error instanceof UsageError) throw error
      const [only, other] = group.servers
      writeErrorLines(
        `preforkd: ${only && !other ? `${only.name}: ` : ''}${firstLineOfError(error)}`,
      )
      return error.exitCode
    })
    exitCode ||= groupExitCode
  }
  return exitCode
}

/** Whether a command for the whole list applies to this server. Notes one that it cannot reach. */
function commandAppliesTo(
  { selectionKind }: CommandTargets,
  target: CommandTarget,
  command: string,
): boolean {
  const { name, controlClient, error, member } = target
  if (controlClient !== undefined || error !== undefined || command === 'status') return true
  if (member?.state !== 'up') return command === 'stop' && isAboutToStart(member)
  if (selectionKind === 'list') return true
  writeToStderr(`${name}: skipped, because its control socket is off or at a custom path`)
  return false
}

/** Starts the servers that are new in the file, reloads the others, and names the removed ones. */
async function reloadList(
  targets: CommandTargets,
  list: FoundSupervisor,
  command: string,
  context: ListCommandContext,
) {
  const { controlClient, report } = list
  let changes: ListChanges = { started: [], removed: [] }
  let listExitCode: number = ctlExitCodes.done
  try {
    if (context.env !== undefined)
      await controlClient.postAndWait('/environment?stopped=no', undefined, context.env)
    changes = await controlClient.post<ListChanges>('/apply', true)
  } catch (error) {
    if (!(error instanceof PreforkdError)) throw error
    // The servers are still asked, so that their logs and status show the failed reload too.
    writeErrorLines(`preforkd: ${firstLineOfError(error)}`)
    listExitCode = error.exitCode
  }
  const tasks: ServerTask[] = changes.started.map((name) => ({
    name,
    run: (each) => waitAndReportStart(list, '/wait', name, each),
  }))
  for (const target of targets.servers) {
    const { name, member } = target
    const note = context.json ? writeToStderr : (text: string) => context.write(`${text}\n`)
    if (changes.removed.includes(name)) {
      const hint =
        member?.pid === undefined ? '' : ` but still running: preforkd stop ${name} stops it`
      note(`${name}: removed from ${report.file}${hint}`)
    } else if (changes.started.includes(name)) continue
    else if (member?.state === 'ended')
      writeToStderr(`${name}: stays stopped: preforkd start ${name} starts it`)
    else if (commandAppliesTo(targets, target, command))
      tasks.push(createTask(targets, target, command))
  }
  const hasChanged = changes.started.length + changes.removed.length > 0
  const exitCode = (await runTasks(tasks, command, context, hasChanged)) || listExitCode
  // Stopped servers get the variables only once the others have accepted them.
  if (context.env !== undefined && exitCode === ctlExitCodes.done)
    await postToSupervisor(list, '/environment', '', context.env).catch(ignoreExitedServer)
  return exitCode
}

/** Runs the tasks in parallel, except for `status`, whose output keeps the order of the list. */
async function runTasks(
  tasks: readonly ServerTask[],
  command: string,
  context: ListCommandContext,
  mustName = false,
) {
  const { json, write } = context
  if (tasks.length === 1 && !mustName) {
    await tasks[0]?.run(context)
    return ctlExitCodes.done
  }
  const runTask = async ({ name, run }: ServerTask, prefix: string): Promise<number> => {
    try {
      await run({ ...context, write: (text) => write(json ? text : `${prefix}${text}`) })
      return ctlExitCodes.done
    } catch (error) {
      if (!(error instanceof PreforkdError)) throw error
      writeErrorLines(`preforkd: ${name}: ${firstLineOfError(error)}`)
      return error.exitCode
    }
  }
  const exitCodes: number[] = []
  if (command === 'status') {
    for (const [i, task] of tasks.entries())
      exitCodes.push(await runTask(task, i === 0 ? '' : '\n'))
  } else
    exitCodes.push(...(await Promise.all(tasks.map((task) => runTask(task, `${task.name}: `)))))
  return exitCodes.find((code) => code !== ctlExitCodes.done) ?? ctlExitCodes.done
}

function createSkippedTask(name: string, reason: string): ServerTask {
  const message = `skipped, because ${reason}`
  const run = async ({ json, write }: ListCommandContext) =>
    write(`${json ? JSON.stringify({ ok: true, name, skipped: true, message }) : message}\n`)
  return { name, run }
}

function createTask(targets: CommandTargets, target: CommandTarget, command: string): ServerTask {
  const { supervisor } = targets
  const { name, controlClient, error } = target
  const run = async (context: ListCommandContext) => {
    if (error !== undefined) throw error
    if (controlClient === undefined) return runThroughSupervisor(targets, target, command, context)
    if (command === 'stop' && supervisor !== undefined)
      return stopListMember(supervisor, target, context)
    await runCtlCommand(command, { ...context, controlClient })
    if (supervisor !== undefined && context.env !== undefined) {
      await postToSupervisor(supervisor, '/environment', name, context.env)
    }
  }
  return { name, run }
}

/**
 * Stops a server through its own socket if it has one. The supervisor is asked in any case: it
 * cancels a restart, and responds after the exit, so that `start` may follow at once.
 */
async function stopListMember(
  list: FoundSupervisor,
  { name, controlClient }: CommandTarget,
  context: ListCommandContext,
) {
  const hasStopped =
    controlClient !== undefined &&
    (await runCtlCommand('stop', { ...context, controlClient, isSupervised: true }).then(
      () => true,
      ignoreExitedServer,
    ))
  const route = context.args.includes('now') && !hasStopped ? '/stop?graceful=no' : '/stop'
  await postToSupervisor(list, route, name).catch(ignoreExitedServer)
  if (!hasStopped) writeResult(context, name, 'stopped')
}

function writeResult({ json, write }: ListCommandContext, name: string, text: string): void {
  write(json ? '{"ok":true}\n' : `${text} (server ${name})\n`)
}

/** For a server that is not running, or whose control socket was not found. */
async function runThroughSupervisor(
  { supervisor: foundList, selectionKind }: CommandTargets,
  { name, member }: CommandTarget,
  command: string,
  context: ListCommandContext,
): Promise<void> {
  const list = foundList as FoundSupervisor
  const { json, env, canary, strict, write } = context
  const { state = 'ended', pid, restarts } = member ?? {}
  const phase = phaseByState[state]
  const isReload = command === 'reload' || command === 'restart'
  // A start has no check, so it cannot stand in for a strict reload.
  const startsIt = !strict && (command === 'restart' || (command === 'reload' && state !== 'ended'))
  // A server that was stopped or has finished does not make its list unready.
  const failsReadiness = context.mustBeReady && state !== 'ended'
  if (command === 'start' && state === 'up') writeResult(context, name, 'already running')
  else if (command === 'start' || (startsIt && pid === undefined)) {
    if (env !== undefined) await postToSupervisor(list, '/environment?stopped=no', name, env)
    await waitAndReportStart(list, '/start', name, context)
  } else if (command === 'status' && selectionKind !== 'server' && !failsReadiness) {
    const entry = { name, pid: pid ?? null, phase, kids: [], restarts }
    write(json ? `${JSON.stringify(entry)}\n` : `server      ${name}\nphase       ${phase}\n`)
  } else if (
    command === 'stop' &&
    (selectionKind === 'list' || (state !== 'up' && state !== 'ended'))
  ) {
    await stopListMember(list, { name }, context)
  } else if (isReload && selectionKind === 'list' && !env && !canary && !strict) {
    // A signal can carry neither variables nor a mode.
    await postToSupervisor(list, '/reload', name)
    writeResult(context, name, 'sent SIGHUP, and only the log has the result')
  } else if (pid === undefined) {
    throw new NoServerError(
      `the server ${name} is not running (${phase}): preforkd start ${name} starts it`,
    )
  } else {
    throw new NoServerError(
      `the server ${name} is ${phase}, but no control socket was found: if it uses a custom one, pass that with --control`,
    )
  }
}

/**
 * Waits until a server is up.
 * @throws RequestRefusedError if it fails to start
 */
async function waitAndReportStart(
  list: FoundSupervisor,
  route: '/start' | '/wait',
  name: string,
  context: ListCommandContext,
) {
  const subscription = new AbortController()
  // Its socket exists by then, and it reports a slow start only later.
  const subscribeTimer = setTimeout(async () => {
    const { responsiveServers } = await findServers({ name })
    for (const server of responsiveServers) {
      if (haveSameOwner(server, list)) printSlowStarts(server.controlClient, subscription.signal)
    }
  }, subscribeDelayMs)
  const answer: StartResponse = await postToSupervisor(list, route, name).finally(() => {
    clearTimeout(subscribeTimer)
    subscription.abort()
  })
  const pidText = answer.pid === undefined ? 'already finished' : `pid ${answer.pid}`
  context.write(
    context.json ? `${JSON.stringify(answer)}\n` : `started (server ${name}, ${pidText})\n`,
  )
  for (const warning of answer.warnings ?? []) printNotice(warning)
}

function postToSupervisor(
  { controlClient }: FoundSupervisor,
  route: string,
  name: string,
  body?: object,
) {
  const path = `${route}${route.includes('?') ? '&' : '?'}name=${encodeURIComponent(name)}`
  return controlClient.postAndWait(path, undefined, body)
}
