/** Loads a pm2 ecosystem file for `preforkd migrate`. */

import { readFileSync } from 'node:fs'
import { basename, extname, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { runInNewContext } from 'node:vm'
import { summarizeError, UsageError } from '../../common/errors.js'
import { whyUnreadable } from '../../system/files/unreadable.js'

/** A pm2 app definition. Its fields are not validated. */
export type Pm2App = Readonly<Record<string, unknown>>

export interface Ecosystem {
  /** The absolute path of the file. */
  readonly file: string
  readonly apps: readonly Pm2App[]
  /** The environment variables that the file read while it was loaded. */
  readonly envVarsRead: ReadonlySet<string>
  /** Whether the file has a `deploy` section. */
  readonly hasDeploySection: boolean
}

/** Time limit for evaluating a JSON file as JavaScript. */
const evalTimeoutMs = 1_000

/**
 * Imports or parses the file.
 * @throws UsageError with a one-sentence message that names the file
 */
export async function readEcosystem(path: string): Promise<Ecosystem> {
  const file = resolve(path)
  const envVarsRead = new Set<string>()
  const exportedConfig = await loadEcosystemModule(file, envVarsRead)
  const { apps, pm2, deploy } = exportedConfig as Pm2App
  const appEntries = [apps ?? pm2 ?? exportedConfig].flat()
  if (appEntries.length === 0 || !appEntries.every(isApp)) {
    throw new UsageError(`${file} must define apps as for pm2, each an object with a script`)
  }
  return { file, apps: appEntries, envVarsRead, hasDeploySection: deploy !== undefined }
}

function isApp(app: unknown): app is Pm2App {
  if (typeof app !== 'object' || app === null) return false
  return 'script' in app || 'exec' in app
}

async function loadEcosystemModule(file: string, envVarsRead: Set<string>): Promise<object> {
  const type = extname(file)
  if (type === '.yml' || type === '.yaml') {
    throw new UsageError(
      `${file} is YAML, which preforkd cannot read: convert it to JSON, for example with npx js-yaml ${basename(file)}`,
    )
  }
  const reason = whyUnreadable(file)
  if (reason !== undefined) throw new UsageError(`${file} ${reason}`)
  try {
    const exportedConfig =
      type === '.json' ? readJson(file) : await importTrackingEnv(file, envVarsRead)
    if (typeof exportedConfig === 'object' && exportedConfig !== null) return exportedConfig
  } catch (error) {
    throw new UsageError(`${file} failed to load: ${summarizeError(error)}`)
  }
  throw new UsageError(`${file} must export an object or a list of apps, as for pm2`)
}

/**
 * Evaluates the file as JavaScript, because pm2 allows comments and other JavaScript syntax in
 * JSON.
 */
function readJson(file: string): unknown {
  return runInNewContext(`(${readFileSync(file, 'utf8')}\n)`, {}, { timeout: evalTimeoutMs })
}

async function importTrackingEnv(file: string, envVarsRead: Set<string>): Promise<unknown> {
  const { env } = process
  const { log, info } = console
  process.env = new Proxy(env, {
    get(target, name) {
      if (typeof name === 'string') envVarsRead.add(name)
      return Reflect.get(target, name)
    },
  })
  // Redirect the file's own output (from dotenv, for example) to stderr, to keep it out of the
  // generated configuration.
  console.log = console.info = console.error
  try {
    const module = await import(pathToFileURL(file).href)
    return module.default ?? module
  } finally {
    process.env = env
    Object.assign(console, { log, info })
  }
}
