/** The module that Node.js preloads to turn the process of an app into a kid. */

import { exitCodes } from '../../../common/errors.js'
import {
  commonJsEntryMark,
  primaryPidEnvName,
  startFailurePrefix,
} from '../../../protocol/kid-settings.js'
import { bundleParameters, codeCacheMarker } from '../../../system/processes/code-cache.js'

/*
 * It is a `data:` URL for `--import`, because nothing else runs before an app without a file on
 * disk. `--require` resolves symlinks, so it cannot open /proc/self/fd/N of a memory file, and each
 * new thread would need the file again. Running the kid as the main script would change
 * `process.argv` for the user's own preloads, and `--eval` would break `util.parseArgs()`.
 *
 * But `--import` makes Node.js load the entry with the ESM loader, which ignores require hooks
 * (ts-node, Babel) and leaves `module.parent` undefined. So `loadCommonJsEntrySource` undoes that.
 */

/** An `import` would call every getter of node:fs, and so load modules that few apps need. */
const loaderImportsSource = `
  const Module = process.getBuiltinModule?.('node:module') ?? (await import('node:module')).default
  const require = Module.createRequire('/')
  const { existsSync, readFileSync } = require('node:fs')
  const { basename, dirname, isAbsolute, join } = require('node:path')
  const { isMainThread } = require('node:worker_threads')
  const entry = process.argv[1] ?? ''
  const flags = [...process.execArgv, ...(process.env.NODE_OPTIONS ?? '').split(/[ "]/)]
  const count = (name) => flags.filter((flag) => name.test(flag.replaceAll('_', '-'))).length
  const isWorker = process.env.${primaryPidEnvName} === String(process.ppid)
  const isKid = isMainThread && (isWorker || process.env.LISTEN_PID === String(process.pid))`

/** Whether plain `node` would use the ESM loader too. One `--import` is this module. */
const usesEsmLoaderSource = `
  function usesEsmLoader() {
    if (count(/^--(import|(experimental-)?loader|entry-url)(=|$)/) > 1) return true
    if (count(/^--experimental-(default-type|(default-)?config-file)/) > 0) return true
    let file
    try { file = require.resolve(entry) } catch { return false }
    if (/[.](mjs|mts|wasm)$/.test(file)) return true
    if (/[.]c[jt]s$/.test(file)) return false
    for (let at = dirname(file); basename(at) !== 'node_modules'; at = dirname(at)) {
      const json = join(at, 'package.json')
      if (existsSync(json)) {
        try { return JSON.parse(readFileSync(json, 'utf8').trim()).type === 'module' } catch { return true }
      }
      if (at === '/') break
    }
    return false
  }`

/**
 * Loads the entry as `node` does, outside any promise job. The promise never settles, so that
 * Node.js does not import the entry as well. The exception is a file in which Node.js detects ESM
 * syntax: Node.js then unsets `process.mainModule`, and waits for this module.
 *
 * When the event loop is empty, Node.js would exit with code 13 because of the unsettled `await`.
 * The two `exit` listeners, the first and the last, preserve the app's own exit code. They are
 * removed again if the event loop continues.
 */
const loadCommonJsEntrySource = `
  function loadCommonJsEntry() {
    const keepCode = () => { process.exitCode ??= 0 }
    const exit = () => process.exit()
    const onEmptyLoop = () => process.nextTick(() => {
      process.prependListener('exit', keepCode).on('exit', exit)
      setImmediate(() => process.off('exit', keepCode).off('exit', exit)).unref()
    })
    process.on('beforeExit', onEmptyLoop)
    Object.defineProperty(process, Symbol.for('${commonJsEntryMark}'), { value: true })
    return new Promise((resolve) => process.nextTick(() => {
      Module._load(entry, null, true)
      if (process.mainModule !== undefined) return
      process.off('beforeExit', onEmptyLoop)
      resolve()
    }))
  }`

/** Threads inherit the flag. They need the CommonJS loader only for a require hook. */
const loadEntrySource = `
  const isHookedThread = !isMainThread && isAbsolute(entry) && count(/^(-r|--require)(=|$)/) > 0
  if ((isKid || isHookedThread) && !usesEsmLoader()) await loadCommonJsEntry()`

/** A function of its own, because a module that awaits keeps its variables, and so the buffers. */
const compileBundleSource = `
  function compileBundle(filename) {
    const file = readFileSync(filename)
    const marker = ${JSON.stringify(codeCacheMarker)}
    const end = file.lastIndexOf(marker)
    const source = file.toString('utf8', 0, end < 0 ? undefined : end)
    const cachedData = end < 0 ? undefined : Buffer.from(file.toString('latin1', end + marker.length), 'base64')
    return require('node:vm').compileFunction(source, ${JSON.stringify(bundleParameters)}, { filename, cachedData })
  }`

/**
 * The loader for a kid that inherits its bundle as a descriptor. `program` is its /proc/self/fd
 * path.
 */
export function descriptorLoaderUrl(bundlePath: string): string {
  const deniedMessage = `${startFailurePrefix}a kid must read its own code, which the permission model forbids: add --allow-fs-read=/proc/self/fd\n`
  return buildLoaderUrl(`
    if (process.permission?.has('fs.read', '${bundlePath}') === false) {
      process.stderr.write(${JSON.stringify(deniedMessage)})
      process.exit(${exitCodes.kidsCannotStart})
    }
    ${compileBundleSource}
    const module = { exports: {} }
    compileBundle('${bundlePath}')(module, module.exports, require, '${bundlePath}')
    await module.exports.app((url) => import(url))`)
}

/** The loader for systems on which the kid bundle must be loaded by path. */
export function fileLoaderUrl(url: string): string {
  return buildLoaderUrl(`await import(${JSON.stringify(url)})`)
}

/**
 * Processes that a worker thread spawns inherit the flag, but are not kids: `isKid` checks the pid.
 */
function buildLoaderUrl(startKid: string): string {
  const parts = [
    loaderImportsSource,
    usesEsmLoaderSource,
    loadCommonJsEntrySource,
    `if (isKid) {${startKid}}`,
    loadEntrySource,
  ]
  // Otherwise the whole URL would be a line of the app's stack traces.
  const name = '//# sourceURL=preforkd/dist/app-loader'
  const text = [...parts, name].join('\n').replace(/\n\s*/g, '\n')
  return `data:text/javascript,${encodeURIComponent(text)}`
}
