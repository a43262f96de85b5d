/**
 * Hides an app's preloads from the Node.js that runs a parent, and restores them for the kids.
 * Node.js finds them in NODE_OPTIONS, and in files that flags name even after the script's name.
 */

import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { decodeText } from '../common/decode-text.js'
import { isFile } from '../common/directory.js'
import type { ScriptStart } from '../features/operations/service/new-parent.js'
import { parseEnvText } from '../parent/kids/spawn/env-syntax.js'
import { parentNodeOptions } from './node-options.js'

/** The whole NODE_OPTIONS. */
const savedOptionsVariable = 'PREFORKD_NODE_OPTIONS'
/** Set if NODE_OPTIONS is from an env file. It must not stay, because a reload reads that again. */
const envFileVariable = 'PREFORKD_NODE_OPTIONS_FROM_FILE'
/** The positions of the masked arguments, counted from the script. */
const maskedArgsVariable = 'PREFORKD_MASKED_ARGS'

/** Node.js 22 and early releases of 24 apply these flags even after `--`. */
const configFileFlagPattern = /^--experimental-(default-)?config-file(=|$)/
const maskPrefix = '--node-args='

/**
 * Rewrites a start of the CLI in `cwd`, so that Node.js preloads nothing of the app. Returns `start`
 * itself if there is nothing to hide, and except on Linux: elsewhere a command cannot re-execute
 * itself, and a daemon or a new parent should start as the typed command did.
 */
export function hidePreloads(start: ScriptStart, cwd = '.'): ScriptStart {
  if (process.platform !== 'linux') return start
  const exportedOptions = start.env.NODE_OPTIONS
  const nodeOptions = exportedOptions ?? readEnvFileOptions(start.args, cwd)
  const parentOptions = parentNodeOptions(nodeOptions)
  const args = start.args.slice(start.args[0] === '--' ? 1 : 0)
  const maskedIndexes = args.flatMap((arg, i) => (configFileFlagPattern.test(arg) ? [i] : []))
  if (parentOptions === undefined && maskedIndexes.length === 0) return start
  return {
    args: ['--', ...args.map((arg, i) => (maskedIndexes.includes(i) ? maskPrefix + arg : arg))],
    env: {
      ...start.env,
      NODE_OPTIONS: parentOptions ?? nodeOptions,
      [savedOptionsVariable]: nodeOptions,
      ...(exportedOptions === undefined && { [envFileVariable]: '1' }),
      ...(maskedIndexes.length > 0 && { [maskedArgsVariable]: maskedIndexes.join() }),
    },
  }
}

/** Undoes `hidePreloads` in the process that it has started. Returns false in any other. */
export function restorePreloads({ argv, env }: Pick<NodeJS.Process, 'argv' | 'env'>): boolean {
  if (env[savedOptionsVariable] === undefined) return false
  if (env[envFileVariable] === undefined) env.NODE_OPTIONS = env[savedOptionsVariable]
  else delete env.NODE_OPTIONS
  for (const position of env[maskedArgsVariable]?.split(',') ?? []) {
    const index = Number(position) + 1
    const arg = argv[index]
    if (arg?.startsWith(maskPrefix)) argv[index] = arg.slice(maskPrefix.length)
  }
  for (const name of [savedOptionsVariable, envFileVariable, maskedArgsVariable]) delete env[name]
  return true
}

/**
 * The NODE_OPTIONS that Node.js takes from the env files among these arguments, without setting the
 * variable. It searches up to `--`, and the last file wins.
 */
function readEnvFileOptions(args: readonly string[], cwd: string): string {
  let nodeOptions = ''
  for (const [i, arg] of args.entries()) {
    if (arg === '--') break
    const [flag, name = args[i + 1]] = /^--env-file(?:-if-exists)?(?:=(.*))?$/s.exec(arg) ?? []
    if (flag !== undefined && name !== undefined)
      nodeOptions = readNodeOptions(resolve(cwd, name)) ?? nodeOptions
  }
  return nodeOptions
}

/** A bad file counts as empty here. Its error is reported when the options are read. */
function readNodeOptions(path: string): string | undefined {
  // A pipe can be read only once.
  if (!isFile(path)) return undefined
  try {
    const value = parseEnvText(decodeText(readFileSync(path))).variables.get('NODE_OPTIONS')
    return value?.includes('\0') ? undefined : value
  } catch {
    return undefined
  }
}
