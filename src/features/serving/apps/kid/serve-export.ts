/**
 * Serves an entry file that exports an app or a connection handler instead of calling `listen()`.
 */

import { createRequire } from 'node:module'
import { Server } from 'node:net'
import { pathToFileURL } from 'node:url'
import { KidError } from '../../../../common/errors.js'
import type { ImportModule } from '../../../../kid/lifecycle/kid-process.js'
import type { LoadedModule } from '../../../../kid/runtime/handler/handler.js'
import { commonJsEntryMark } from '../../../../protocol/kid-settings.js'
import { readOrEmpty } from '../../../../system/processes/proc.js'
import { type detectProtocol, unwrapExports } from '../../handlers/load.js'
import { resolveApp } from '../../http/server/apps.js'
import type { ListenerClaims } from './listener-claims.js'
import type { ServerInterceptor } from './servers.js'

/** Imports the running app to get its exports. Settles when its module has been evaluated. */
export async function importApp(path: string, load: ImportModule): Promise<LoadedModule> {
  // Wait until Node.js has started the app; it cannot be imported before that.
  await new Promise(setImmediate)
  const mainModule = Reflect.has(process, Symbol.for(commonJsEntryMark))
    ? process.mainModule
    : undefined
  // An import would bypass the require hook that compiled the module, or rerun a failed module.
  const namespace =
    mainModule === undefined ? await load(pathToFileURL(path).href) : toModuleNamespace(mainModule)
  return unwrapExports(namespace) as unknown as LoadedModule
}

/** Builds the parts of a CommonJS module's import namespace that a kid reads. */
function toModuleNamespace({ exports, filename, loaded }: NodeJS.Module): object {
  if (!loaded) throw new KidError(`${filename} has thrown an error while it loaded`)
  // An app may have methods with these names, as those of Feathers do. They are not hooks.
  const isExported = (name: string) =>
    exports.constructor === Object || readOrEmpty(filename).includes(`exports.${name}`)
  const hooks = ['setup', 'teardown'].filter(
    (name) => Object.hasOwn(exports ?? {}, name) && isExported(name),
  )
  return { ...Object.fromEntries(hooks.map((name) => [name, exports[name]])), default: exports }
}

/**
 * Calls `listen()` on the app's behalf until each of the kid's listeners has a server. Resolves with
 * false if the app has called it first.
 */
export async function listenForExportedApp(
  exported: unknown,
  protocol: ReturnType<typeof detectProtocol>,
  path: string,
  claims: ListenerClaims,
  interceptor: ServerInterceptor,
): Promise<boolean> {
  let hasListened = false
  const listenOptions = claims.addressForExportedApp()
  do {
    const { server, ready } =
      protocol === 'tcp'
        ? { server: new Server({ allowHalfOpen: true }), ready: async () => {} }
        : resolveApp(exported, `the export of ${path}`, createRequire(path))
    await ready?.()
    // An app's own server may have the first port by now, or Fastify's `listen()` awaited `ready`.
    if (!interceptor.listenForExport(server, listenOptions, exported)) break
    hasListened = true
  } while (!claims.hasClaimedAll && !claims.opensListenersOnRequest)
  return hasListened
}
