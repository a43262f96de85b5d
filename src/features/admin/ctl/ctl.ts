/**
 * `preforkd ctl` and `preforkd list`: send one command to a running server, or run the interactive
 * prompt.
 */

import { createInterface } from 'node:readline/promises'
import { PreforkdError, reasonOf, throwUsageErrorIf } from '../../../common/errors.js'
import { validateReloadMode } from '../../../parent/server/reload-mode.js'
import { type ControlClient, ctlExitCodes, NoServerError } from './ctl-client.js'
import { type CommandContext, checkCommand, runCtlCommand } from './ctl-commands.js'
import {
  chooseServer,
  type FoundServer,
  findServers,
  findSupervisedServers,
} from './ctl-discovery.js'
import { serversText } from './ctl-reports.js'
import { type AdminInvocation, commandList, commandUsages } from './ctl-usage.js'

/** These commands apply to all servers of a configuration file, unless one server is selected. */
const broadcastCommands = ['reload', 'promote', 'rollback', 'stop']

const write = (text: string) => void process.stdout.write(text)

/**
 * Runs one command, or the prompt. Resolves to the exit code. @throws UsageError, NoServerError,
 * RefusedError
 */
export async function runCtl(invocation: AdminInvocation): Promise<number> {
  const { args, json = false, seconds, force, canary, ...selector } = invocation
  // The reader has closed the pipe, as `head` does.
  process.stdout.once('error', () => process.exit(ctlExitCodes.done))
  const [name, ...rest] = args
  // Report an invalid command first, whether or not a server is running.
  if (name !== undefined) checkCommand(name, rest)
  const hasMode = force !== undefined || canary !== undefined
  throwUsageErrorIf(
    hasMode && name !== 'reload',
    `--${force ? 'force' : 'canary'} is only for reload`,
  )
  validateReloadMode({ force, canary })
  const isServerSelected = [selector.pid, selector.name, selector.control].some(
    (value) => value !== undefined,
  )
  if (!isServerSelected && name !== undefined && broadcastCommands.includes(name)) {
    const supervisedServers = await findSupervisedServers()
    if (supervisedServers.length > 0)
      return runOnAllServers(supervisedServers, name, { args: rest, json, force, canary })
  }
  const control = await chooseServer(selector)
  if (name === undefined) return runPrompt(control, json)
  await runCtlCommand(name, {
    control,
    args: rest,
    json,
    force,
    canary,
    write,
    ...(seconds && { seconds }),
  })
  return ctlExitCodes.done
}

/**
 * Runs a command on all servers of a configuration file. Resolves to the exit code of the first
 * that failed.
 */
async function runOnAllServers(
  servers: readonly FoundServer[],
  command: string,
  context: Omit<CommandContext, 'control' | 'write'>,
) {
  const exitCodes = servers.map(async ({ control, report: { name } }) => {
    const writeWithName = (text: string) => write(context.json ? text : `${name}: ${text}`)
    try {
      await runCtlCommand(command, { ...context, control, write: writeWithName })
      return ctlExitCodes.done
    } catch (error) {
      if (!(error instanceof PreforkdError)) throw error
      process.stderr.write(`preforkd: ${name}: ${reasonOf(error)}\n`)
      return error.exitCode
    }
  })
  return (
    (await Promise.all(exitCodes)).find((code) => code !== ctlExitCodes.done) ?? ctlExitCodes.done
  )
}

/**
 * Lists the running servers and reports those that do not respond. Resolves to 3 if none responds.
 */
export async function runList({ json = false }: AdminInvocation): Promise<number> {
  const { found, silent } = await findServers()
  const reports = found.map(({ report }) => report)
  for (const { error } of silent) process.stderr.write(`preforkd: ${reasonOf(error)}\n`)
  if (json) write(`${JSON.stringify(reports)}\n`)
  else if (reports.length > 0) write(serversText(reports))
  else if (silent.length === 0) throw new NoServerError('no servers are running for this user')
  return found.length === 0 ? ctlExitCodes.noServer : ctlExitCodes.done
}

/** Reads commands until EOF or `quit`. Ctrl-C aborts only the running command. */
async function runPrompt(control: ControlClient, json: boolean): Promise<number> {
  const names = [...Object.keys(commandUsages), 'help', 'quit']
  const lines = createInterface({
    input: process.stdin,
    output: process.stdout,
    prompt: 'preforkd> ',
    historySize: 200,
    removeHistoryDuplicates: true,
    completer: (line: string): [string[], string] => {
      const matchingNames = names.filter((name) => name.startsWith(line))
      return [matchingNames.length > 0 ? matchingNames : names, line]
    },
  })
  let runningCommand: AbortController | undefined
  lines.on('SIGINT', () => {
    if (runningCommand === undefined) lines.close()
    else runningCommand.abort()
  })
  lines.prompt()
  for await (const line of lines) {
    const [name = '', ...args] = line.trim().split(/\s+/)
    if (name === 'quit' || name === 'exit') break
    runningCommand = new AbortController()
    if (name === 'help') write(commandList())
    else if (name !== '') {
      await runCtlCommand(name, {
        control,
        args,
        json,
        write,
        signal: runningCommand.signal,
      }).catch(printError)
    }
    runningCommand = undefined
    lines.prompt()
  }
  lines.close()
  return ctlExitCodes.done
}

function printError(error: unknown): void {
  if (!(error instanceof PreforkdError)) throw error
  write(`${reasonOf(error)}\n`)
}
