/** Records the last `--daemon` command of each directory, for `preforkd startup`. */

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

/** The variables that decide how a server runs. Others are left out, because they may be secret. */
export function pickServerVariables(env: NodeJS.ProcessEnv): Record<string, string> {
  const names = [
    'NODE_ENV',
    'NODE_OPTIONS',
    'PORT',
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
  const record: CommandRecord = { cwd, args, variables: pickServerVariables(env) }
  writeRecord(env, 'commands', createStateFileName(appNameForDirectory(cwd), [cwd]), record)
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
