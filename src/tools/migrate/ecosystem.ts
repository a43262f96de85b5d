/** Reads the file in which pm2 finds its apps. Used by `preforkd migrate`. */

import { readFileSync } from 'node:fs'
import { basename, extname, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { runInNewContext } from 'node:vm'
import { firstLine, UsageError } from '../../errors.js'
import { whyUnreadable } from '../../system/files/unreadable.js'

/** An app as pm2 knows it. Each field may have any value. */
export type Pm2App = Readonly<Record<string, unknown>>

export interface Ecosystem {
  /** The absolute path of the file. */
  readonly file: string
  readonly apps: readonly Pm2App[]
  /** The environment variables that the file has asked for. */
  readonly asked: ReadonlySet<string>
  /** Whether the file also says how to deploy. */
  readonly deploys: boolean
}

/** How long, in milliseconds, a file of JSON may compute. */
const patience = 1_000

/** Runs or parses the file. @throws UsageError, one sentence that names it */
export async function readEcosystem(path: string): Promise<Ecosystem> {
  const file = resolve(path)
  const asked = new Set<string>()
  const exported = await load(file, asked)
  const { apps, pm2, deploy } = exported as Pm2App
  const found = [apps ?? pm2 ?? exported].flat()
  if (found.length === 0 || !found.every(isApp)) {
    throw new UsageError(`${file} must define apps as for pm2, each an object with a script`)
  }
  return { file, apps: found, asked, deploys: deploy !== undefined }
}

function isApp(app: unknown): app is Pm2App {
  if (typeof app !== 'object' || app === null) return false
  return 'script' in app || 'exec' in app
}

async function load(file: string, asked: Set<string>): Promise<object> {
  const type = extname(file)
  if (type === '.yml' || type === '.yaml') {
    throw new UsageError(
      `${file} is YAML, which preforkd cannot read: convert it to JSON, for example with npx js-yaml ${basename(file)}`,
    )
  }
  const why = whyUnreadable(file)
  if (why !== undefined) throw new UsageError(`${file} ${why}`)
  try {
    const exported = type === '.json' ? readJson(file) : await run(file, asked)
    if (typeof exported === 'object' && exported !== null) return exported
  } catch (error) {
    throw new UsageError(`${file} failed to load: ${firstLine(error)}`)
  }
  throw new UsageError(`${file} must export an object or a list of apps, as for pm2`)
}

/** pm2 also allows comments and what else JavaScript has. */
function readJson(file: string): unknown {
  return runInNewContext(`(${readFileSync(file, 'utf8')}\n)`, {}, { timeout: patience })
}

async function run(file: string, asked: Set<string>): Promise<unknown> {
  const { env } = process
  const { log, info } = console
  process.env = new Proxy(env, {
    get(target, name) {
      if (typeof name === 'string') asked.add(name)
      return Reflect.get(target, name)
    },
  })
  // What the file prints, as dotenv does, must not get into the configuration.
  console.log = console.info = console.error
  try {
    const module = await import(pathToFileURL(file).href)
    return module.default ?? module
  } finally {
    process.env = env
    Object.assign(console, { log, info })
  }
}
