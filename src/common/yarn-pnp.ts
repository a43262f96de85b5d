/**
 * Yarn Plug'n'Play has no node_modules: packages stay in zip files, and `.pnp.cjs` teaches Node.js
 * to read them. That file is only read here, because the parent runs none of the app's code.
 */

import { readFileSync, realpathSync } from 'node:fs'
import { basename, join, relative, resolve } from 'node:path'
import { isFile, listDirectoriesUpFrom } from './directory.js'

/** The part of Yarn's PnP specification that is used here. */
interface PnpPackage {
  readonly packageLocation: string
  /** An alias has the real name too. An unmet peer dependency is null. */
  readonly packageDependencies: readonly [name: string, string | [string, string] | null][]
}
type PnpRegistry = readonly [name: string | null, [reference: string | null, PnpPackage][]][]

function findPnpRoot(cwd: string): string | undefined {
  return listDirectoriesUpFrom(cwd).find((directory) => isFile(join(directory, '.pnp.cjs')))
}

/** The flags that `yarn node` adds in `cwd`; none if the project does not use Plug'n'Play. */
export function pnpNodeFlags(cwd: string): string[] {
  const root = findPnpRoot(cwd)
  if (root === undefined) return []
  const prefix = relative(cwd, root) || '.'
  const hasLoader = isFile(join(root, '.pnp.loader.mjs'))
  return [
    `--require=${prefix}/.pnp.cjs`,
    ...(hasLoader ? [`--experimental-loader=${prefix}/.pnp.loader.mjs`] : []),
  ]
}

/** The script behind a command of the workspace's dependencies. It needs `pnpNodeFlags`. */
export function findPnpBin(command: string, cwd: string): string | undefined {
  const root = findPnpRoot(cwd)
  if (root === undefined) return undefined
  try {
    return findBin(command, cwd, root)
  } catch {
    // An install is rewriting the files, or they have a format that is unknown here.
    return undefined
  }
}

function findBin(command: string, cwd: string, root: string): string | undefined {
  const registry = new Map(readRegistry(root).map(([name, versions]) => [name, new Map(versions)]))
  const packages = [...registry.values()].flatMap((versions) => [...versions.values()])
  const [workspace] = listDirectoriesUpFrom(cwd).flatMap((directory) =>
    packages.filter(({ packageLocation }) => resolve(root, packageLocation) === directory),
  )
  const filesByLocator = readLockedBins(command, root)
  for (const [alias, target] of workspace?.packageDependencies ?? []) {
    if (target === null) continue
    const [name, reference] = typeof target === 'string' ? [alias, target] : target
    // A package with peer dependencies has a virtual copy for each set of them.
    const file = filesByLocator.get(`${name}@${reference.replace(/^virtual:[^#]*#/, '')}`)
    const location = registry.get(name)?.get(reference)?.packageLocation
    if (file === undefined || location === undefined) continue
    // The location may lead out of a symlinked release with `..`, to Yarn's global cache.
    return resolve(realpathSync.native(root), location, file)
  }
  return undefined
}

/**
 * The data is a string literal in `.pnp.cjs`, or a file of its own with `pnpEnableInlining` off.
 */
function readRegistry(root: string): PnpRegistry {
  const code = readFileSync(join(root, '.pnp.cjs'), 'utf8').replaceAll('\r\n', '\n')
  const start = code.indexOf("'{\\\n")
  const json =
    start === -1
      ? readRegularFile(join(root, '.pnp.data.json'))
      : code.slice(start + 1, code.indexOf("}'", start) + 1).replace(/\\(.)/gs, '$1')
  return JSON.parse(json).packageRegistryData
}

/** The lock file has the `bin` field of each package, so no zip file needs to be opened. */
function readLockedBins(command: string, root: string): Map<string, string> {
  const filesByLocator = new Map<string, string>()
  for (const entry of readRegularFile(join(root, 'yarn.lock')).split(/\r?\n\r?\n/)) {
    const [, locator] = /^ {2}resolution: "(.*)"\r?$/m.exec(entry) ?? []
    const [, bins = ''] = /^ {2}bin:\r?\n((?: {4}.*\r?\n?)+)/m.exec(entry) ?? []
    for (const [, name = '', file = ''] of bins.matchAll(/^ {4}"?(.+?)"?: "?(.+?)"?$/gm)) {
      if (locator !== undefined && basename(name) === command) filesByLocator.set(locator, file)
    }
  }
  return filesByLocator
}

/** Reading a FIFO would block the parent. */
function readRegularFile(path: string): string {
  return isFile(path) ? readFileSync(path, 'utf8') : ''
}
