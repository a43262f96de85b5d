/** Imports the user's module at kid startup, validates its exports and detects its protocol. */

import { pathToFileURL } from 'node:url'
import { KidError, summarizeError } from '../../../common/errors.js'
import type { LoadedModule } from '../../../kid/runtime/handler/handler.js'
import { appHint, exportHint, type Protocol } from '../../../options/serve-target.js'
import { explainUnreadableFile } from '../../../system/files/unreadable.js'
import { isHttpHandler } from './detect-http-handler.js'
import { explainLoadError, explainSkippedRequireHook } from './load-errors.js'

const hookNames = ['preload', 'warm', 'afterFork', 'setup', 'teardown']

/**
 * Imports a handler module and validates all exports except the default one, which depends on the
 * protocol. Throws a KidError that names the file and the problem.
 */
export async function loadModule(path: string): Promise<LoadedModule> {
  const handlerExports = unwrapExports(await importHandler(path))
  if (!('default' in handlerExports)) {
    throw new KidError(
      `handler ${path} has no default export; it exports ${formatExportNames(handlerExports)}; ${suggestExport(handlerExports)}${appHint}`,
    )
  }
  for (const name of hookNames) {
    const hook = handlerExports[name]
    if (hook !== undefined && typeof hook !== 'function') {
      throw new KidError(
        `handler ${path} exports ${name}, but it is not a function: ${typeof hook}`,
      )
    }
  }
  const { allowHalfOpen, warmRequests } = handlerExports
  if (warmRequests !== undefined && !isRequestList(warmRequests)) {
    throw new KidError(
      `handler ${path} exports warmRequests, but it is not a list of requests such as "GET /"`,
    )
  }
  if (allowHalfOpen !== undefined && typeof allowHalfOpen !== 'boolean') {
    throw new KidError(
      `handler ${path} exports allowHalfOpen, but it is neither true nor false: ${typeof allowHalfOpen}`,
    )
  }
  return handlerExports as unknown as LoadedModule
}

/** Whether the value is a list of strings such as `GET /path`. */
function isRequestList(value: unknown): boolean {
  return Array.isArray(value) && value.every((each) => /^[A-Z]+ \/[!-~]*$/.test(String(each)))
}

/**
 * Returns the default export, for protocols that need a function. Throws KidError if it is anything
 * else.
 */
export function requireDefaultFunction(
  module: LoadedModule,
  path: string,
): (...args: never[]) => unknown {
  if (isHttpApp(module.default)) {
    throw new KidError(
      `handler ${path} exports an HTTP app, which needs --protocol http; ${appHint}`,
    )
  }
  if (typeof module.default === 'function') return module.default as () => unknown
  if (hasNoExports(module.default)) {
    throw new KidError(`handler ${path} exports nothing; ${exportHint}; ${appHint}`)
  }
  throw new KidError(
    `handler ${path} has a default export that is not a function: ${typeof module.default}; ${suggestExport(module.default)}${appHint}`,
  )
}

/** Advice on the default export, which names a function that the module exports, if any. */
function suggestExport(exported: unknown): string {
  const names = Object.entries(exported ?? {})
    .filter(([name, value]) => typeof value === 'function' && !hookNames.includes(name))
    .map(([name]) => name)
  const name = names.find((each) => each.startsWith('handle')) ?? names[0]
  if (name === undefined) return `${exportHint}; `
  return `to serve its function ${name}, make that the default export: "export default ${name}", or in CommonJS add "module.exports.default = module.exports.${name}"; `
}

/** A CommonJS module without exports is imported as an empty object. */
function hasNoExports(handlerExports: unknown): boolean {
  return (
    typeof handlerExports === 'object' &&
    handlerExports !== null &&
    Object.keys(handlerExports).length === 0
  )
}

/** Guesses the protocol from a default export. Returns undefined if it cannot be served. */
export function detectProtocol(handlerExports: unknown): Protocol | undefined {
  if (isHttpApp(handlerExports)) return 'http'
  if (typeof handlerExports !== 'function') return undefined
  return isHttpHandler(handlerExports as () => unknown) ? 'http' : 'tcp'
}

/** Express, Fastify and Koa apps and node:http servers have `listen`; Hono apps have `fetch`. */
function isHttpApp(handlerExports: unknown): boolean {
  const { listen, fetch, callback } = (handlerExports ?? {}) as Record<string, unknown>
  return [listen, fetch, callback].some((method) => typeof method === 'function')
}

async function importHandler(path: string): Promise<unknown> {
  const url = pathToFileURL(path).href
  try {
    return await import(url)
  } catch (error) {
    // Checked only after the import fails, because a custom loader may resolve the path to another
    // file.
    const unreadableReason = explainUnreadableFile(path)
    if (unreadableReason !== undefined) throw new KidError(`handler ${path} ${unreadableReason}`)
    const explanation = explainSkippedRequireHook(path, error) ?? explainLoadError(error)
    if (explanation !== undefined)
      throw new KidError(`handler ${path} failed to load: ${explanation}`)
    throw new KidError(`handler ${path} failed to load: ${summarizeError(error)}`, { cause: error })
  }
}

/**
 * Returns a module's exports, unwrapping the `default` under which a CommonJS module is imported.
 */
export function unwrapExports(module: unknown): Record<string, unknown> {
  const namespace = module as Record<string, unknown>
  const defaultExport = namespace.default
  if (typeof defaultExport === 'object' && defaultExport !== null && 'default' in defaultExport) {
    return defaultExport as Record<string, unknown>
  }
  // CommonJS: `module.exports = function handle () {}`, with hooks such as `handle.setup`.
  if (typeof defaultExport === 'function')
    return { ...defaultExport, ...namespace, default: defaultExport }
  return namespace
}

function formatExportNames(handlerExports: Record<string, unknown>): string {
  const names = Object.keys(handlerExports).filter((name) => name !== 'module.exports')
  return names.length === 0 ? 'nothing' : names.join(', ')
}
