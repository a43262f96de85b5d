/**
 * Keeps the environment variables that a configuration file sets (e.g. with dotenv) up to date
 * across reloads.
 */

import { execFile } from 'node:child_process'
import { promises as fs } from 'node:fs'
import { promisify } from 'node:util'
import { updatedVariables } from '../features/operations/service/environment-update.js'
import { parseNodeFlags, unsupportedFlagReason } from '../options/node-flags.js'
import { pinVariables } from '../parent/kids/spawn/environment.js'
import { nodeExecutable } from '../system/processes/start-process.js'
import { parentNodeOptions } from './node-options.js'

/** The original value of each variable that the configuration file has changed. */
const originalValues = new Map<string, string | undefined>()
/** The configuration file that changed the variables. */
let changingConfigFile: string | undefined
let hasStaleVariables = false

/**
 * A script that loads the file in argv[1] and prints the resulting environment between two NUL
 * bytes.
 */
const printEnvironmentScript = `
  const exported = (await import(process.argv[1])).default
  await (typeof exported === 'function' ? exported() : exported)
  process.stdout.write('\\0' + JSON.stringify(process.env) + '\\0', () => process.exit(0))`

/**
 * Calls `load`, which runs the configuration `file`, and records which variables it sets.
 *
 * Running the file again would not update them: dotenv and `process.loadEnvFile` never overwrite a
 * variable, and an import such as `dotenv/config` runs only once per process. So a file that may
 * set variables first runs in a child process, whose values replace the old ones. If the child
 * fails, the old values stay. If the file extends such a value again, it runs once more.
 */
export async function withFreshVariables<T>(
  { file, url, timeoutMs }: { file: string; url: string; timeoutMs: number },
  load: () => Promise<T>,
): Promise<T> {
  hasStaleVariables = false
  const isRerun = changingConfigFile === file
  if (isRerun && (originalValues.size > 0 || (await hasImports(file)))) {
    await refreshVariables(url, timeoutMs)
  }
  changingConfigFile = file
  const envBefore = { ...process.env }
  try {
    const loaded = await load()
    // The options may contain the doubled values, so it is not enough to correct the variables.
    return isRerun && resetExtendedVariables(envBefore) ? await load() : loaded
  } finally {
    recordChanges(envBefore, process.env)
  }
}

/**
 * Resets the variables in which a line such as `process.env.DB += '?ssl=1'` has extended its own
 * result, and returns whether there were any. Any other new value may be the only valid one.
 */
function resetExtendedVariables(envBefore: NodeJS.ProcessEnv): boolean {
  const original = originalEnvironment()
  let hasReset = false
  for (const name of originalValues.keys()) {
    const [before, after] = [envBefore[name], process.env[name]]
    if (!before || after === before || !after?.includes(before)) continue
    setVariable(process.env, name, withoutAdditions(before, after) ?? original[name])
    hasReset = true
  }
  return hasReset
}

/**
 * Takes from `before` what `after` has added to it again. What is left may come from an import such
 * as `dotenv/config`, which does not run again. Undefined if `before` lacks those additions.
 */
function withoutAdditions(before: string, after: string): string | undefined {
  const start = after.indexOf(before)
  const [prefix, suffix] = [after.slice(0, start), after.slice(start + before.length)]
  const base = before.slice(prefix.length, before.length - suffix.length)
  return `${prefix}${base}${suffix}` === before ? base : undefined
}

/** Whether the last load failed to refresh the variables. */
export function areVariablesStale(): boolean {
  return hasStaleVariables
}

/** A copy of `process.env` without the changes made by the configuration file. */
export function originalEnvironment(): NodeJS.ProcessEnv {
  const env = { ...process.env }
  for (const [name, value] of originalValues) setVariable(env, name, value)
  return { ...env, ...updatedVariables() }
}

/**
 * An import that has set no variable so far may just have found its `.env` file empty or missing.
 */
async function hasImports(file: string): Promise<boolean> {
  return /\b(import|require|from)\b/.test(await fs.readFile(file, 'utf8'))
}

async function refreshVariables(url: string, timeoutMs: number): Promise<void> {
  const cleanEnv = originalEnvironment()
  // Tracers in NODE_OPTIONS are meant for the kids only.
  const NODE_OPTIONS = parentNodeOptions(cleanEnv.NODE_OPTIONS ?? '') ?? cleanEnv.NODE_OPTIONS
  const freshEnv = await environmentAfterLoading(url, { ...cleanEnv, NODE_OPTIONS }, timeoutMs)
  hasStaleVariables = freshEnv === undefined && originalValues.size > 0
  if (freshEnv === undefined) return
  if (freshEnv.NODE_OPTIONS === NODE_OPTIONS) freshEnv.NODE_OPTIONS = cleanEnv.NODE_OPTIONS
  recordChanges(cleanEnv, freshEnv)
  for (const name of originalValues.keys()) setVariable(process.env, name, freshEnv[name])
}

/** Returns undefined if the file fails to load. The load in this process then reports the error. */
async function environmentAfterLoading(
  url: string,
  env: NodeJS.ProcessEnv,
  timeoutMs: number,
): Promise<NodeJS.ProcessEnv | undefined> {
  // Pass on Node's flags, because the file may need a loader, e.g. for TypeScript.
  const flags = parseNodeFlags(process.execArgv)
    .filter(
      (flag) => unsupportedFlagReason(flag) === undefined && !flag.name.startsWith('--env-file'),
    )
    .flatMap(({ originalArgs }) => originalArgs)
  try {
    const { stdout } = await promisify(execFile)(
      nodeExecutable(),
      [...flags, '--input-type=module', '--eval', printEnvironmentScript, '--', url],
      { env, timeout: timeoutMs, killSignal: 'SIGKILL', maxBuffer: 16_000_000 },
    )
    return JSON.parse(stdout.split('\0').at(-2) ?? '')
  } catch {
    return undefined
  }
}

function recordChanges(before: NodeJS.ProcessEnv, after: NodeJS.ProcessEnv): void {
  for (const name of Object.keys({ ...before, ...after })) {
    if (before[name] !== after[name] && !originalValues.has(name))
      originalValues.set(name, before[name])
  }
  pinVariables(originalValues.keys())
}

function setVariable(env: NodeJS.ProcessEnv, name: string, value: string | undefined): void {
  if (value === undefined) delete env[name]
  else env[name] = value
}
