/**
 * The code that runs before an app, in its process. app-loader.ts passes the source text of
 * `preloadApp` to Node.js, so that function can use only its parameters and globals.
 */

/** A kid bundle that the process inherits as a descriptor. */
interface InheritedBundle {
  /** Its /proc/self/fd path. */
  readonly path: string
  readonly parameters: readonly string[]
  readonly codeCacheMarker: string
  /** How the process ends if the permission model forbids reading `path`. */
  readonly denied: { readonly message: string; readonly exitCode: number }
}

/** Passed as JSON. */
export interface PreloadSettings {
  /** A string is the URL of a module that starts the kid. */
  readonly bundle: InheritedBundle | string
  readonly primaryPidEnvName: string
  readonly commonJsEntryMark: string
}

/** A parameter, to keep `import()` out of the parent bundle. See common/import-module.ts. */
type ImportModule = <Exports>(url: string) => Promise<{ default: Exports }>

interface KidExports {
  app(importModule: ImportModule): Promise<void>
}

interface CommonJsLoader {
  _load(request: string, parent: null, isMain: boolean): unknown
}

/** Starts the kid, and then loads the app's entry if plain `node` would load it as CommonJS. */
export async function preloadApp(
  settings: PreloadSettings,
  importModule: ImportModule,
): Promise<void> {
  // An `import` would call every getter of node:fs, and so load modules that few apps need.
  const Module: typeof import('node:module') =
    process.getBuiltinModule?.('node:module') ??
    (await importModule<typeof import('node:module')>('node:module')).default
  const load = Module.createRequire('/')
  const fs: typeof import('node:fs') = load('node:fs')
  const path: typeof import('node:path') = load('node:path')
  const { isMainThread }: typeof import('node:worker_threads') = load('node:worker_threads')
  const entry = process.argv[1] ?? ''
  const flags = [...process.execArgv, ...(process.env.NODE_OPTIONS ?? '').split(/[ "]/)]
  const isWorker = process.env[settings.primaryPidEnvName] === String(process.ppid)
  // Processes that a worker thread spawns inherit the flag too, but are not kids.
  const isKid = isMainThread && (isWorker || process.env.LISTEN_PID === String(process.pid))

  const { bundle } = settings
  if (isKid) await (typeof bundle === 'string' ? importModule(bundle) : startKid(bundle))
  // Threads inherit the flag. They need the CommonJS loader only for a require hook.
  const isHookedThread =
    !isMainThread && path.isAbsolute(entry) && countFlags(/^(-r|--require)(=|$)/) > 0
  if ((isKid || isHookedThread) && !usesEsmLoader()) await loadCommonJsEntry()

  function countFlags(name: RegExp): number {
    return flags.filter((flag) => name.test(flag.replaceAll('_', '-'))).length
  }

  /** It must not await, because a suspended function keeps its variables, and so the buffers. */
  function startKid({ path: filename, parameters, codeCacheMarker, denied }: InheritedBundle) {
    const vm: typeof import('node:vm') = load('node:vm')
    let file: Buffer
    try {
      file = fs.readFileSync(filename)
    } catch (error) {
      // `process.permission.has()` cannot tell: it is false under `--permission-audit` too.
      if ((error as NodeJS.ErrnoException).code !== 'ERR_ACCESS_DENIED') throw error
      process.stderr.write(denied.message)
      process.exit(denied.exitCode)
    }
    const end = file.lastIndexOf(codeCacheMarker)
    const source = file.toString('utf8', 0, end < 0 ? undefined : end)
    const cachedData =
      end < 0
        ? undefined
        : Buffer.from(file.toString('latin1', end + codeCacheMarker.length), 'base64')
    const kid = { exports: {} as KidExports }
    vm.compileFunction(source, parameters, { filename, cachedData })(
      kid,
      kid.exports,
      load,
      filename,
    )
    return kid.exports.app(importModule)
  }

  /** Whether plain `node` would use the ESM loader too. One `--import` is this module. */
  function usesEsmLoader(): boolean {
    if (countFlags(/^--(import|(experimental-)?loader|entry-url)(=|$)/) > 1) return true
    if (countFlags(/^--(experimental-)?(default-type|(default-)?config-file)/) > 0) return true
    let file: string
    try {
      file = load.resolve(entry)
    } catch {
      return false
    }
    if (/[.](mjs|mts|wasm)$/.test(file)) return true
    return !/[.]c[jt]s$/.test(file) && isInEsmPackage(path.dirname(file))
  }

  function isInEsmPackage(directory: string): boolean {
    if (path.basename(directory) === 'node_modules') return false
    const manifest = path.join(directory, 'package.json')
    if (!fs.existsSync(manifest))
      return directory !== '/' && isInEsmPackage(path.dirname(directory))
    try {
      return JSON.parse(fs.readFileSync(manifest, 'utf8').trim()).type === 'module'
    } catch {
      return true
    }
  }

  /**
   * Loads the entry as `node` does, outside any promise job. The promise never settles, so that
   * Node.js does not import the entry as well. The exception is a file in which Node.js detects
   * ESM syntax: Node.js then unsets `process.mainModule`, and waits for this module.
   *
   * When the event loop is empty, Node.js would exit with code 13 because of the unsettled `await`.
   * The two `exit` listeners, the first and the last, preserve the app's own exit code. They are
   * removed again if the event loop continues.
   */
  function loadCommonJsEntry(): Promise<void> {
    const keepCode = () => {
      process.exitCode ??= 0
    }
    const exit = () => process.exit()
    const onEmptyLoop = () =>
      process.nextTick(() => {
        process.prependListener('exit', keepCode).on('exit', exit)
        setImmediate(() => process.off('exit', keepCode).off('exit', exit)).unref()
      })
    process.on('beforeExit', onEmptyLoop)
    Object.defineProperty(process, Symbol.for(settings.commonJsEntryMark), { value: true })
    return new Promise((resolve) =>
      process.nextTick(() => {
        const loader = Module as typeof Module & CommonJsLoader
        loader._load(entry, null, true)
        if (process.mainModule !== undefined) return
        process.off('beforeExit', onEmptyLoop)
        resolve()
      }),
    )
  }
}
