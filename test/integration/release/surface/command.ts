/** Lists the flags, environment variables, subcommands and exit codes of a built checkout's CLI. */

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { cliPathOf } from '../releases.js'
import type { Flag, OptionInput } from './options.js'

const execFileAsync = promisify(execFile)

/** Lists what `--help` shows, recursively for each subcommand. */
export async function listHelp(folder: string, words: readonly string[] = []): Promise<string[]> {
  // At the top level, a plain `--help` shows only a summary.
  const helpArgs = words.length === 0 ? ['--help', 'all'] : [...words, '--help']
  const { stdout } = await execFileAsync(process.execPath, [cliPathOf(folder), ...helpArgs])
  const name = ['preforkd', ...words].join(' ')
  const flags = stdout.matchAll(/^ {2}(?:-\w, )?(--[\w-]+(?: [<[]\S+?[\]>])?)(?= |$)/gm)
  const [, list = ''] = /^Commands:\n((?: .*\n)+)/m.exec(stdout) ?? []
  // The subcommands of `ctl` have no help of their own.
  const commands = [...list.matchAll(/^ {2}([\w-]+)( \[options\])?/gm)]
  const nested = commands.map(async ([, command = '', hasHelp]) => [
    `command ${name} ${command}`,
    ...(hasHelp ? await listHelp(folder, [...words, command]) : []),
  ])
  return [
    ...[...flags].map(([, flag]) => `flag ${name} ${flag}`),
    ...(await Promise.all(nested)).flat(),
  ]
}

/** The flags that are server options, under their names in code. */
export function optionFlags(help: readonly string[]): Flag[] {
  return help.flatMap((line) => {
    const [, flag = '', takes = ''] = /^flag preforkd --(\S+) (\S+)$/.exec(line) ?? []
    if (['', 'config', 'only', 'env-file', 'env-file-if-exists'].includes(flag)) return []
    const name = flag.replace(/-(.)/g, (_, letter) => letter.toUpperCase())
    return [{ name, takes }]
  })
}

/**
 * Lists the values that the CLI resolves for server options, passed as flags and as environment
 * variables.
 */
export async function listCliValues(
  folder: string,
  servers: readonly OptionInput[],
): Promise<string[]> {
  const printConfig = async (given: OptionInput, byVariables: boolean) => {
    const args = [cliPathOf(folder), '--no-config', '--print-config']
    const env: NodeJS.ProcessEnv = {}
    for (const [option, value] of Object.entries(given)) {
      const name = option.replace(/[A-Z]/g, '-$&').toLowerCase()
      const values = [value].flat()
      // PREFORKD_KID and PREFORKD_PROTOCOL are set for kids, and mean something else.
      if (byVariables && !['kid', 'protocol'].includes(name)) {
        env[`PREFORKD_${name.toUpperCase().replaceAll('-', '_')}`] = values.join(',')
      } else args.push(...values.map((one) => `--${name}=${one}`))
    }
    const { stdout } = await execFileAsync(process.execPath, args, { env })
    const lines = stdout.matchAll(/^(\w+) +(.*?) +(flag|environment)$/gm)
    return [...lines].map(([, name, value, from]) => `${from}: ${name} ${value}`)
  }
  // Skip apps, which would be run to find out whether they listen.
  const nonAppServers = servers.filter((given) => !('app' in given))
  const printedConfigs = nonAppServers.flatMap((given) => [
    printConfig(given, false),
    printConfig(given, true),
  ])
  return (await Promise.all(printedConfigs)).flat()
}

/** Arguments for a server on any free port. */
export const serverArgs = ['--no-config', '--listen', '127.0.0.1:0']

type ExitCases = Readonly<Record<string, readonly string[]>>

/**
 * Arguments that make the CLI exit, by cause. The exit code of a normal stop is covered in
 * running.ts.
 */
const exitCases: ExitCases = {
  'a wrong option': [...serverArgs, '--kid', 'cat', '--kids', 'none'],
  'no kid can start': [...serverArgs, '--kid', 'false'],
  'a kid stops the server': [...serverArgs, '--kid', "sh -c 'exit 125'"],
  // A documentation address (TEST-NET-1), which no machine has.
  'it cannot listen': ['--no-config', '--kid', 'cat', '--listen', '192.0.2.1:8000'],
  'ctl is used wrongly': ['ctl', 'unknown'],
  'ctl finds no server': ['ctl', 'status', '--control', '/none'],
}

/** Lists the exit codes. */
export async function listExitCodes(folder: string, moreCases: ExitCases = {}): Promise<string[]> {
  const ended = Object.entries({ ...exitCases, ...moreCases }).map(async ([reason, args]) => {
    const code = await execFileAsync(process.execPath, [cliPathOf(folder), ...args]).then(
      () => 0,
      (error: { code: number }) => error.code,
    )
    return `exit code if ${reason}: ${code}`
  })
  return Promise.all(ended)
}
