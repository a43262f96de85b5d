/** Waits for an app's entry file to load, and advises on one that only exports its app. */

import { pathToFileURL } from 'node:url'
import { KidError } from '../../../../common/errors.js'
import type { ImportModule } from '../../../../kid/lifecycle/kid-process.js'
import type { LoadedModule } from '../../../../kid/runtime/handler/handler.js'
import type { Protocol } from '../../../../options/serve-target.js'
import { commonJsEntryMark } from '../../../../protocol/kid-settings.js'
import { readOrEmpty } from '../../../../system/processes/proc.js'
import { detectProtocol, unwrapExports } from '../../handlers/load.js'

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

/** How to serve a module's default export. Undefined if that is neither an app nor a function. */
export function adviseOnExport(module: LoadedModule): string | undefined {
  const protocol = detectProtocol(module.default)
  if (protocol === undefined) return undefined
  const flags = protocol === 'http' ? '--protocol http --handler' : '--handler'
  // After a `listen()`, nobody would call these hooks.
  if (module.setup || module.teardown)
    return `an export is served, with its setup and teardown, only by ${flags}`
  const line = suggestListenCall(module.default as object, protocol)
  return `an export is not served: if the file never listens, add a line such as ${line}, or use ${flags}`
}

/** Each call names its host, because Node.js would otherwise listen on all interfaces. */
function suggestListenCall(exported: object, protocol: Protocol): string {
  if ('listen' in exported) return "app.listen({ port: 8000, host: 'localhost' })"
  if ('fetch' in exported)
    return "serve({ fetch: app.fetch, port: 8000, hostname: 'localhost' }) from @hono/node-server"
  return `${protocol === 'http' ? 'http' : 'net'}.createServer(app).listen(8000, 'localhost')`
}
