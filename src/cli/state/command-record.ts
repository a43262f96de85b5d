/** Records the last `--daemon` command of each directory, for `preforkd startup`. */

import { isDeepStrictEqual } from 'node:util'
import { textOptionNames } from '../../options/registry.js'
import { variableName } from '../variable-names.js'
import {
  appNameForDirectory,
  createStateFileName,
  readRecords,
  writeRecord,
} from './state-directory.js'

/** Later releases read these fields, so they may only be extended. */
export interface CommandRecord {
  readonly cwd: string
  /** The arguments of preforkd, without `--daemon`. */
  readonly args: readonly string[]
  /** The result of `pickServerVariables`. */
  readonly variables: Readonly<Record<string, string>>
}

/**
 * The saved variables that `--update-env` rewrites. PORT and XDG_STATE_HOME are left out, because a
 * reload moves neither the listeners nor the log. So is NODE_OPTIONS: a debugger's terminal preloads
 * a temporary file with it, and no later start would succeed without that file.
 */
export const rewrittenNames = ['NODE_ENV', 'TZ', 'WEB_CONCURRENCY']

/** The variables that decide how a server runs. Others are left out, because they may be secret. */
export function pickServerVariables(env: NodeJS.ProcessEnv): Record<string, string> {
  const names = [
    'NODE_ENV',
    'NODE_OPTIONS',
    'PORT',
    'TZ',
    'WEB_CONCURRENCY',
    'XDG_STATE_HOME',
    'PREFORKD_CONFIG',
    ...textOptionNames.flatMap((name) => variableName(name) ?? []),
  ]
  return Object.fromEntries(names.flatMap((name) => (env[name] ? [[name, env[name]]] : [])))
}

export function writeCommandRecord(
  env: NodeJS.ProcessEnv,
  cwd: string,
  args: readonly string[],
): void {
  saveRecord(env, { cwd, args, variables: pickServerVariables(env) })
}

function saveRecord(env: NodeJS.ProcessEnv, record: CommandRecord): void {
  const { cwd } = record
  writeRecord(env, 'commands', createStateFileName(appNameForDirectory(cwd), [cwd]), record)
}

/** The command with the variables of an `--update-env`. Undefined if that changes nothing. */
export function applyUpdates(
  command: CommandRecord,
  updates: NodeJS.ProcessEnv,
): CommandRecord | undefined {
  const variables = { ...command.variables }
  for (const name of rewrittenNames) {
    const value = updates[name]
    if (value === '') delete variables[name]
    else if (value !== undefined) variables[name] = value
  }
  return isDeepStrictEqual(variables, command.variables) ? undefined : { ...command, variables }
}

/** Saves updated variables, unless the last daemon in `cwd` had other arguments than this one. */
export function updateCommandRecord(
  env: NodeJS.ProcessEnv,
  cwd: string,
  updates: NodeJS.ProcessEnv,
): void {
  const record = readCommandRecord(env, cwd)
  const updated = record && applyUpdates(record, updates)
  if (updated && isDeepStrictEqual(updated.args, process.argv.slice(2))) saveRecord(env, updated)
}

/** Returns undefined if no daemon was started in `cwd`. */
export function readCommandRecord(env: NodeJS.ProcessEnv, cwd: string): CommandRecord | undefined {
  return parseCommandRecord(readRecords(env, 'commands').find((each) => each.cwd === cwd))
}

/** Returns undefined for a missing or damaged record. */
export function parseCommandRecord(record: unknown): CommandRecord | undefined {
  const { cwd, args, variables } = (record ?? {}) as Record<string, unknown>
  if (typeof cwd !== 'string' || !Array.isArray(args)) return undefined
  const entries = Object.entries(variables ?? {}).map(([name, value]) => [name, String(value)])
  return { cwd, args: args.map(String), variables: Object.fromEntries(entries) }
}
