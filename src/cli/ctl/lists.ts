/**
 * Runs a command on the servers of a list. A running server gets the command itself, and its
 * supervisor does the rest: it starts servers, and keeps stopped ones from restarting.
 */

import { PreforkdError, reasonOf, throwUsageErrorIf, UsageError } from '../../common/errors.js'
import type { ListChanges } from '../../features/admin/list-report.js'
import { ctlExitCodes, NoServerError, SlowServerError } from './client.js'
import { type CommandContext, printSlowStarts, runCtlCommand } from './commands.js'
import { type FoundList, findServers, haveSameOwner } from './discovery.js'
import { isAboutToRun, phaseByState } from './member-states.js'
import type { Target, Targets } from './targets.js'

type Context = Omit<CommandContext, 'control'>

/** What a command does for one server. */
interface Task {
  readonly name: string
  run(context: Context): Promise<void>
}

/** Half the time after which a server reports a slow start. */
const subscribeDelayMs = 5_000

const printNote = (text: string) => void process.stderr.write(`${text}\n`)

/**
 * Resolves to the exit code of the first server that failed. With only one server, its error is
 * thrown.
 */
export async function runOnTargets(
  targets: Targets,
  command: string,
  context: Context,
): Promise<number> {
  const { servers, list, selected } = targets
  const [arg = 'now'] = context.args
  throwUsageErrorIf(arg !== 'now', `the only allowed argument is now, not ${JSON.stringify(arg)}`)
  if (list === undefined || selected === 'server') {
    const tasks = servers.map((target) => createTask(targets, target, command))
    return runTasks(tasks, command, context)
  }
  if (command === 'reload' || command === 'restart')
    return reloadList(targets, list, command, context)
  const tasks = servers.flatMap((target) =>
    appliesTo(targets, target, command) ? createTask(targets, target, command) : [],
  )
  const exitCode = await runTasks(tasks, command, context)
  const hasRunningServer = servers.some(({ control }) => control !== undefined)
  if (command !== 'status' && tasks.length === 0) throw noneRunningError(list)
  return command === 'status' && !hasRunningServer ? ctlExitCodes.noServer : exitCode
}

/** Runs a command on one group after another, even if one fails. Resolves like `runOnTargets`. */
export async function runOnGroups(
  groups: readonly Targets[],
  command: string,
  context: Context,
): Promise<number> {
  let exitCode: number = ctlExitCodes.done
  for (const [index, group] of groups.entries()) {
    if (index > 0 && command === 'status' && !context.json) context.write('\n')
    const groupExitCode = await runOnTargets(group, command, context).catch((error: unknown) => {
      if (!(error instanceof PreforkdError) || error instanceof UsageError) throw error
      const [only, other] = group.servers
      printNote(`preforkd: ${only && !other ? `${only.name}: ` : ''}${reasonOf(error)}`)
      return error.exitCode
    })
    exitCode ||= groupExitCode
  }
  return exitCode
}

function noneRunningError({ report }: FoundList): NoServerError {
  return new NoServerError(`no server of ${report.file} is running`)
}

/** Whether a command for the whole list applies to this server. Notes one that it cannot reach. */
function appliesTo({ selected }: Targets, target: Target, command: string): boolean {
  const { name, control, error, member } = target
  if (control !== undefined || error !== undefined || command === 'status') return true
  if (member?.state !== 'up') return command === 'stop' && isAboutToRun(member)
  if (selected === 'list') return true
  printNote(`${name}: skipped, because its control socket is off or at a custom path`)
  return false
}

/** Starts the servers that are new in the file, reloads the others, and names the removed ones. */
async function reloadList(targets: Targets, list: FoundList, command: string, context: Context) {
  const { control, report } = list
  let changes: ListChanges = { started: [], removed: [] }
  let listExitCode: number = ctlExitCodes.done
  try {
    if (context.env !== undefined) await control.postAndWait('/environment', undefined, context.env)
    changes = await control.post<ListChanges>('/apply', true)
  } catch (error) {
    if (!(error instanceof PreforkdError)) throw error
    // The servers are still asked, so that their logs and status show the failed reload too.
    printNote(`preforkd: ${reasonOf(error)}`)
    listExitCode = error.exitCode
  }
  const tasks: Task[] = changes.started.map((name) => ({
    name,
    run: (each) => reportStart(list, '/wait', name, each),
  }))
  for (const target of targets.servers) {
    const { name, member } = target
    const note = context.json ? printNote : (text: string) => context.write(`${text}\n`)
    if (changes.removed.includes(name)) {
      const hint =
        member?.pid === undefined ? '' : ` but still running: preforkd stop ${name} stops it`
      note(`${name}: removed from ${report.file}${hint}`)
    } else if (changes.started.includes(name)) continue
    else if (member?.state === 'ended')
      printNote(`${name}: stays stopped: preforkd start ${name} starts it`)
    else if (appliesTo(targets, target, command)) tasks.push(createTask(targets, target, command))
  }
  const hasChanged = changes.started.length + changes.removed.length > 0
  return (await runTasks(tasks, command, context, hasChanged)) || listExitCode
}

/** Runs the tasks in parallel, except for `status`, whose output keeps the order of the list. */
async function runTasks(
  tasks: readonly Task[],
  command: string,
  context: Context,
  mustName = false,
) {
  const { json, write } = context
  if (tasks.length === 1 && !mustName) {
    await tasks[0]?.run(context)
    return ctlExitCodes.done
  }
  const runTask = async ({ name, run }: Task, prefix: string): Promise<number> => {
    try {
      await run({ ...context, write: (text) => write(json ? text : `${prefix}${text}`) })
      return ctlExitCodes.done
    } catch (error) {
      if (!(error instanceof PreforkdError)) throw error
      printNote(`preforkd: ${name}: ${reasonOf(error)}`)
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

function createTask(targets: Targets, target: Target, command: string): Task {
  const { list } = targets
  const { name, control, error } = target
  const run = async (context: Context) => {
    if (error !== undefined) throw error
    if (control === undefined) return runThroughSupervisor(targets, target, command, context)
    if (command === 'stop' && list !== undefined) return stopMember(list, target, context)
    await runCtlCommand(command, { ...context, control })
    if (list !== undefined && context.env !== undefined) {
      await postToList(list, '/environment', name, context.env)
    }
  }
  return { name, run }
}

/**
 * Stops a server through its own socket if it has one. The supervisor is asked in any case: it
 * cancels a restart, and responds after the exit, so that `start` may follow at once.
 */
async function stopMember(list: FoundList, { name, control }: Target, context: Context) {
  const hasStopped =
    control !== undefined &&
    (await runCtlCommand('stop', { ...context, control }).then(() => true, ignoreExited))
  const route = context.args.includes('now') && !hasStopped ? '/stop?graceful=no' : '/stop'
  await postToList(list, route, name).catch(ignoreExited)
  if (!hasStopped) writeResult(context, name, 'stopped')
}

function writeResult({ json, write }: Context, name: string, text: string): void {
  write(json ? '{"ok":true}\n' : `${text} (server ${name})\n`)
}

/** For a server that is not running, or whose control socket was not found. */
async function runThroughSupervisor(
  { list: foundList, selected }: Targets,
  { name, member }: Target,
  command: string,
  context: Context,
): Promise<void> {
  const list = foundList as FoundList
  const { json, env, write } = context
  const { state = 'ended', pid } = member ?? {}
  const phase = phaseByState[state]
  const isReload = command === 'reload' || command === 'restart'
  const startsIt = command === 'restart' || (command === 'reload' && state !== 'ended')
  if (command === 'start' && state === 'up') writeResult(context, name, 'already running')
  else if (command === 'start' || (startsIt && pid === undefined)) {
    if (env !== undefined) await postToList(list, '/environment', name, env)
    await reportStart(list, '/start', name, context)
  } else if (command === 'status' && selected !== 'server') {
    if (!json) write(`server      ${name}\nphase       ${phase}\n`)
  } else if (command === 'stop' && (selected === 'list' || (state !== 'up' && state !== 'ended'))) {
    await stopMember(list, { name }, context)
  } else if (isReload && selected === 'list' && env === undefined) {
    await postToList(list, '/reload', name)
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

/** Waits until a server is up. @throws RefusedError if it fails to start */
async function reportStart(
  list: FoundList,
  route: '/start' | '/wait',
  name: string,
  context: Context,
) {
  const subscription = new AbortController()
  // Its socket exists by then, and it reports a slow start only later.
  const subscribeTimer = setTimeout(async () => {
    const { found } = await findServers({ name })
    for (const server of found) {
      if (haveSameOwner(server, list)) printSlowStarts(server.control, subscription.signal)
    }
  }, subscribeDelayMs)
  const answer: { pid?: number } = await postToList(list, route, name).finally(() => {
    clearTimeout(subscribeTimer)
    subscription.abort()
  })
  const pidText = answer.pid === undefined ? 'already finished' : `pid ${answer.pid}`
  context.write(
    context.json ? `${JSON.stringify(answer)}\n` : `started (server ${name}, ${pidText})\n`,
  )
}

function postToList({ control }: FoundList, route: string, name: string, body?: object) {
  const path = `${route}${route.includes('?') ? '&' : '?'}name=${encodeURIComponent(name)}`
  return control.postAndWait(path, undefined, body)
}

/** A server may crash while it is being stopped, and a supervisor exits with its last server. */
function ignoreExited(error: unknown): false {
  if (!(error instanceof NoServerError) || error instanceof SlowServerError) throw error
  return false
}
