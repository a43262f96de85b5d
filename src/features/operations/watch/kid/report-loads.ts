/** Reports to the parent which files this kid loads or fails to find. Used with `--watch`. */

import * as modules from 'node:module'
import { isAbsolute, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { LoadedFile } from '../../../../protocol/notifications.js'
import { fileVersion, reportDependenciesVariable } from '../loaded-files.js'

/**
 * Installed packages do not change during development. A linked package's real path is outside
 * node_modules.
 */
const nodeModulesSegment = `${sep}node_modules${sep}`

type SendToParent = (message: Readonly<Record<string, unknown>>) => void
type ResolveHook = (specifier: string, context: unknown, next: ResolveHook) => { url: string }

/**
 * Uses the mechanism of Node's own `--watch`: the loader reads an environment variable and then
 * calls `process.send`. Both are visible only to the loader. Otherwise apps would think that
 * they have an IPC parent, and would pass the variable to their children.
 */
export function reportLoadedFiles(send: (file: LoadedFile) => void): void {
  const reported = new Set<string>()
  const reportFile = (file: unknown) => {
    const path = toFilePath(file)
    if (path === undefined || path.includes(nodeModulesSegment) || reported.has(path)) return
    reported.add(path)
    send({ path, version: fileVersion(path) })
  }
  const report: SendToParent = (message) => {
    for (const files of Object.values(message)) if (Array.isArray(files)) files.forEach(reportFile)
  }
  exposeToModuleLoaderOnly(report)
  // Node.js 22 does not report a module that has a syntax error.
  if (process.version.startsWith('v22.')) {
    const resolve: ResolveHook = (specifier, context, next) => {
      const resolution = next(specifier, context, next)
      reportFile(resolution.url)
      return resolution
    }
    const registerHooks = Reflect.get(modules, 'registerHooks')
    registerHooks?.({ resolve })
  }
}

/** Converts a path or file URL to a path; undefined for anything that is not a file. */
function toFilePath(file: unknown): string | undefined {
  if (typeof file !== 'string') return undefined
  if (isAbsolute(file)) return file
  try {
    return fileURLToPath(file)
  } catch {
    // A built-in module or a data: URL.
    return undefined
  }
}

function exposeToModuleLoaderOnly(report: SendToParent): void {
  delete process.env[reportDependenciesVariable]
  // Define it on the prototype of `process.env`, so that child processes do not inherit it.
  const variable = {
    get: function get() {
      return isCalledByLoader(get) ? '1' : undefined
    },
  }
  const envPrototype = Object.getPrototypeOf(process.env)
  Object.setPrototypeOf(
    process.env,
    Object.create(envPrototype, { [reportDependenciesVariable]: variable }),
  )
  let appSend = process.send
  Object.defineProperty(process, 'send', {
    configurable: true,
    get: function get() {
      return isCalledByLoader(get) ? report : appSend
    },
    set: (send) => {
      appSend = send
    },
  })
}

function returnCallSites(_: Error, sites: NodeJS.CallSite[]): NodeJS.CallSite[] {
  return sites
}

/** Whether `getter` was called by Node's module loader. */
function isCalledByLoader(getter: () => unknown): boolean {
  const { stackTraceLimit, prepareStackTrace } = Error
  const trace: { stack?: NodeJS.CallSite[] } = {}
  Object.assign(Error, { stackTraceLimit: 1, prepareStackTrace: returnCallSites })
  Error.captureStackTrace(trace, getter)
  const [caller] = trace.stack ?? []
  Object.assign(Error, { stackTraceLimit, prepareStackTrace })
  return caller?.getFileName()?.startsWith('node:internal/modules/') === true
}
