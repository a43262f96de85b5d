/** Imports the user's module at kid startup, validates its exports and detects its protocol. */

import { pathToFileURL } from 'node:url'
import { firstLine, KidError } from '../../errors.js'
import type { LoadedModule } from '../../kid/kernel/handler/handler.js'
import type { Protocol } from '../../options/serves.js'
import { whyUnreadable } from '../../system/files/unreadable.js'
import { whyNotLoaded } from './failures.js'
import { isForRequests } from './for-requests.js'

/**
 * Imports a handler module and validates all exports except the default one, which depends on the
 * protocol. Throws a KidError that names the file and the problem.
 */
export async function loadModule(path: string): Promise<LoadedModule> {
  const exported = exportsOf(await load(path))
  if (!('default' in exported)) {
    throw new KidError(`handler ${path} has no default export; it exports ${listOf(exported)}`)
  }
  for (const name of ['preload', 'warm', 'afterFork', 'setup', 'teardown']) {
    const hook = exported[name]
    if (hook !== undefined && typeof hook !== 'function') {
      throw new KidError(
        `handler ${path} exports ${name}, but it is not a function: ${typeof hook}`,
      )
    }
  }
  const { allowHalfOpen, warmRequests } = exported
  if (warmRequests !== undefined && !isRequests(warmRequests)) {
    throw new KidError(
      `handler ${path} exports warmRequests, but it is not a list of requests such as "GET /"`,
    )
  }
  if (allowHalfOpen !== undefined && typeof allowHalfOpen !== 'boolean') {
    throw new KidError(
      `handler ${path} exports allowHalfOpen, but it is neither true nor false: ${typeof allowHalfOpen}`,
    )
  }
  return exported as unknown as LoadedModule
}

/** Whether the value is a list of strings such as `GET /path`. */
function isRequests(value: unknown): boolean {
  return Array.isArray(value) && value.every((each) => /^[A-Z]+ \/[!-~]*$/.test(String(each)))
}

/**
 * Returns the default export, for protocols that need a function. Throws KidError if it is anything
 * else.
 */
export function functionOf(module: LoadedModule, path: string): (...args: never[]) => unknown {
  if (isApp(module.default)) {
    throw new KidError(`handler ${path} exports an HTTP app, which needs --protocol http`)
  }
  if (typeof module.default === 'function') return module.default as () => unknown
  if (isEmpty(module.default)) {
    throw new KidError(
      `handler ${path} exports nothing; if it is an app that calls listen(), start it without --handler`,
    )
  }
  throw new KidError(
    `handler ${path} has a default export that is not a function: ${typeof module.default}`,
  )
}

/** A CommonJS module without exports is imported as an empty object. */
function isEmpty(exported: unknown): boolean {
  return typeof exported === 'object' && exported !== null && Object.keys(exported).length === 0
}

/** Guesses the protocol from a default export. Returns undefined if it cannot be served. */
export function protocolOf(exported: unknown): Protocol | undefined {
  if (isApp(exported)) return 'http'
  if (typeof exported !== 'function') return undefined
  return isForRequests(exported as () => unknown) ? 'http' : 'tcp'
}

/** Express, Fastify and Koa apps and node:http servers have `listen`; Hono apps have `fetch`. */
function isApp(exported: unknown): boolean {
  const { listen, fetch, callback } = (exported ?? {}) as Record<string, unknown>
  return [listen, fetch, callback].some((method) => typeof method === 'function')
}

async function load(path: string): Promise<unknown> {
  const url = pathToFileURL(path).href
  try {
    return await import(url)
  } catch (error) {
    // Checked only after the import fails, because a custom loader may resolve the path to another
    // file.
    const why = whyUnreadable(path)
    if (why !== undefined) throw new KidError(`handler ${path} ${why}`)
    const explained = whyNotLoaded(error)
    if (explained !== undefined) throw new KidError(`handler ${path} failed to load: ${explained}`)
    throw new KidError(`handler ${path} failed to load: ${firstLine(error)}`, { cause: error })
  }
}

/**
 * Returns a module's exports, unwrapping the `default` under which a CommonJS module is imported.
 */
export function exportsOf(module: unknown): Record<string, unknown> {
  const namespace = module as Record<string, unknown>
  const inner = namespace.default
  if (typeof inner === 'object' && inner !== null && 'default' in inner) {
    return inner as Record<string, unknown>
  }
  // CommonJS: `module.exports = function handle () {}`, with hooks such as `handle.setup`.
  if (typeof inner === 'function') return { ...inner, ...namespace, default: inner }
  return namespace
}

function listOf(exported: Record<string, unknown>): string {
  const names = Object.keys(exported).filter((name) => name !== 'module.exports')
  return names.length === 0 ? 'nothing' : names.join(', ')
}
