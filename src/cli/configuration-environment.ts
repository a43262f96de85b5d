/** Keeps the variables up to date that a configuration file puts into `process.env`, as with dotenv. */

import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { promisify } from 'node:util'
import { readFlags, whyUnfit } from '../options/node-flags.js'
import { pinVariables } from '../parent/kids/spawn/environment.js'
import { nodeExecutable } from '../system/processes/node-executable.js'
import { partOfParent } from './loaded-code.js'

/** The variables that the file has changed, each with the value that it had before. */
const originals = new Map<string, string | undefined>()
/** The file that has changed them. */
let owner: string | undefined
let areStale = false

/** Loads the file that its argument names, and prints its environment between two NULs. */
const printEnvironment = `
  const exported = (await import(process.argv[1])).default
  await (typeof exported === 'function' ? exported() : exported)
  process.stdout.write('\\0' + JSON.stringify(process.env) + '\\0', () => process.exit(0))`

/**
 * Calls `load`, which runs the configuration `file`, and notes which variables it sets.
 *
 * A second run could not renew them: dotenv and `process.loadEnvFile` overwrite no variable, and an
 * import such as `dotenv/config` runs only once in a process. So a file that may set variables first
 * runs in a new process, whose values replace the old ones. If it fails there, they stay.
 */
export async function withFreshVariables<T>(
  { file, url, timeoutMs }: { file: string; url: string; timeoutMs: number },
  load: () => Promise<T>,
): Promise<T> {
  areStale = false
  if (owner === file && (originals.size > 0 || (await hasImports(file)))) {
    await renewVariables(url, timeoutMs)
  }
  owner = file
  const before = { ...process.env }
  try {
    return await load()
  } finally {
    noteChanges(before, process.env)
  }
}

/** Whether the last load had to keep the old values. */
export function areVariablesStale(): boolean {
  return areStale
}

/** The environment of this process without what the file has changed. */
export function originalEnvironment(): NodeJS.ProcessEnv {
  const env = { ...process.env }
  for (const [name, value] of originals) setVariable(env, name, value)
  return env
}

/** An import that has set nothing so far may have found its `.env` empty or missing. */
async function hasImports(file: string): Promise<boolean> {
  return /\b(import|require|from)\b/.test(await readFile(file, 'utf8'))
}

async function renewVariables(url: string, timeoutMs: number): Promise<void> {
  const clean = originalEnvironment()
  // Tracers are for the kids.
  const NODE_OPTIONS = partOfParent(clean.NODE_OPTIONS ?? '') ?? clean.NODE_OPTIONS
  const fresh = await environmentAfterLoading(url, { ...clean, NODE_OPTIONS }, timeoutMs)
  areStale = fresh === undefined && originals.size > 0
  if (fresh === undefined) return
  if (fresh.NODE_OPTIONS === NODE_OPTIONS) fresh.NODE_OPTIONS = clean.NODE_OPTIONS
  noteChanges(clean, fresh)
  for (const name of originals.keys()) setVariable(process.env, name, fresh[name])
}

/** Undefined if the file does not load. Loading it in this process then reports why. */
async function environmentAfterLoading(
  url: string,
  env: NodeJS.ProcessEnv,
  timeoutMs: number,
): Promise<NodeJS.ProcessEnv | undefined> {
  // The file may need a loader, as for TypeScript.
  const flags = readFlags(process.execArgv)
    .filter((flag) => whyUnfit(flag) === undefined && !flag.name.startsWith('--env-file'))
    .flatMap(({ words }) => words)
  try {
    const { stdout } = await promisify(execFile)(
      nodeExecutable(),
      [...flags, '--input-type=module', '--eval', printEnvironment, '--', url],
      { env, timeout: timeoutMs, killSignal: 'SIGKILL', maxBuffer: 16_000_000 },
    )
    return JSON.parse(stdout.split('\0').at(-2) ?? '')
  } catch {
    return undefined
  }
}

function noteChanges(before: NodeJS.ProcessEnv, after: NodeJS.ProcessEnv): void {
  for (const name of Object.keys({ ...before, ...after })) {
    if (before[name] !== after[name] && !originals.has(name)) originals.set(name, before[name])
  }
  pinVariables(originals.keys())
}

function setVariable(env: NodeJS.ProcessEnv, name: string, value: string | undefined): void {
  if (value === undefined) delete env[name]
  else env[name] = value
}
