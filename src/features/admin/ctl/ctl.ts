/**
 * `preforkd ctl` and `preforkd list`: send one command to a running server, or run the interactive
 * prompt.
 */

import { createInterface } from 'node:readline/promises'
import { PreforkdError, reasonOf, refuseIf } from '../../../errors.js'
import { validateReloadMode } from '../../../parent/server/reload-mode.js'
import { type Control, ctlCodes, NoServerError } from './ctl-client.js'
import { checkCommand, type Job, runNamed } from './ctl-commands.js'
import { chooseServer, type Found, findServers, serversOfFile } from './ctl-find.js'
import { serversText } from './ctl-reports.js'
import type { Steering } from './ctl-usage.js'
import { commandList, usages } from './ctl-usage.js'

/** These commands apply to all servers of a configuration file, unless one server is selected. */
const forAllServers = ['reload', 'promote', 'rollback', 'stop']

const write = (text: string) => void process.stdout.write(text)

/** Runs one command, or the prompt. Resolves to the exit code. @throws UsageError, NoServerError, RefusedError */
export async function runCtl(steering: Steering): Promise<number> {
  const { args, json = false, seconds, force, canary, ...which } = steering
  // The reader has closed the pipe, as `head` does.
  process.stdout.once('error', () => process.exit(ctlCodes.done))
  const [name, ...rest] = args
  // Report an invalid command first, whether or not a server is running.
  if (name !== undefined) checkCommand(name, rest)
  const hasMode = force !== undefined || canary !== undefined
  refuseIf(hasMode && name !== 'reload', `--${force ? 'force' : 'canary'} is only for reload`)
  validateReloadMode({ force, canary })
  const isOne = [which.pid, which.name, which.control].some((given) => given !== undefined)
  if (!isOne && name !== undefined && forAllServers.includes(name)) {
    const all = await serversOfFile()
    if (all.length > 0) return runAll(all, name, { args: rest, json, force, canary })
  }
  const control = await chooseServer(which)
  if (name === undefined) return prompt(control, json)
  await runNamed(name, {
    control,
    args: rest,
    json,
    force,
    canary,
    write,
    ...(seconds && { seconds }),
  })
  return ctlCodes.done
}

/**
 * Runs a command on all servers of a configuration file. Resolves to the exit code of the first
 * that failed.
 */
async function runAll(all: readonly Found[], command: string, job: Omit<Job, 'control' | 'write'>) {
  const codes = all.map(async ({ control, report: { name } }) => {
    const say = (text: string) => write(job.json ? text : `${name}: ${text}`)
    try {
      await runNamed(command, { ...job, control, write: say })
      return ctlCodes.done
    } catch (error) {
      if (!(error instanceof PreforkdError)) throw error
      process.stderr.write(`preforkd: ${name}: ${reasonOf(error)}\n`)
      return error.exitCode
    }
  })
  return (await Promise.all(codes)).find((code) => code !== ctlCodes.done) ?? ctlCodes.done
}

/**
 * Lists the running servers and reports those that do not respond. Resolves to 3 if none responds.
 */
export async function runList({ json = false }: Steering): Promise<number> {
  const { found, silent } = await findServers()
  const reports = found.map(({ report }) => report)
  for (const { why } of silent) process.stderr.write(`preforkd: ${reasonOf(why)}\n`)
  if (json) write(`${JSON.stringify(reports)}\n`)
  else if (reports.length > 0) write(serversText(reports))
  else if (silent.length === 0) throw new NoServerError('no servers are running for this user')
  return found.length === 0 ? ctlCodes.noServer : ctlCodes.done
}

/** Reads commands until EOF or `quit`. Ctrl-C aborts only the running command. */
async function prompt(control: Control, json: boolean): Promise<number> {
  const names = [...Object.keys(usages), 'help', 'quit']
  const lines = createInterface({
    input: process.stdin,
    output: process.stdout,
    prompt: 'preforkd> ',
    historySize: 200,
    removeHistoryDuplicates: true,
    completer: (line: string): [string[], string] => {
      const found = names.filter((name) => name.startsWith(line))
      return [found.length > 0 ? found : names, line]
    },
  })
  let running: AbortController | undefined
  lines.on('SIGINT', () => {
    if (running === undefined) lines.close()
    else running.abort()
  })
  lines.prompt()
  for await (const line of lines) {
    const [name = '', ...args] = line.trim().split(/\s+/)
    if (name === 'quit' || name === 'exit') break
    running = new AbortController()
    if (name === 'help') write(commandList())
    else if (name !== '') {
      await runNamed(name, { control, args, json, write, signal: running.signal }).catch(tell)
    }
    running = undefined
    lines.prompt()
  }
  lines.close()
  return ctlCodes.done
}

function tell(error: unknown): void {
  if (!(error instanceof PreforkdError)) throw error
  write(`${reasonOf(error)}\n`)
}
