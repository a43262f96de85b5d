/** Recognizes TypeScript's path aliases, which Node.js reports as missing packages. */

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { basename, dirname, resolve } from 'node:path'
import { listDirectoriesUpFrom } from '../../../common/directory.js'

/** No package has such a name. */
const aliasOnlyPattern = /^(@\/|[~$#])/
/** Includes files such as tsconfig.base.json, which saves following `extends`. */
const configNamePattern = /^[jt]sconfig(\..+)?\.json$/

/** `name` is from Node's error. For an `import`, that is only the part that would name a package. */
export function isPathAlias(name: string, importer: string): boolean {
  if (aliasOnlyPattern.test(name)) return true
  for (const folder of listDirectoriesUpFrom(dirname(importer))) {
    if (basename(folder) === 'node_modules') break
    const definesAlias = (text: string) =>
      isInPaths(name, text) || isUnderBaseUrl(name, text, folder)
    if (readConfigs(folder).some(definesAlias)) return true
  }
  return false
}

/** Returns text, because these files may have comments, and a kid has no parser for those. */
function readConfigs(folder: string): string[] {
  try {
    return readdirSync(folder)
      .filter((name) => configNamePattern.test(name))
      .map((name) => readFileSync(resolve(folder, name), 'utf8').replace(/^\s*\/\/.*/gm, ''))
  } catch {
    return []
  }
}

function isInPaths(name: string, config: string): boolean {
  const [, paths = ''] = /"paths"\s*:\s*\{([^}]*)/.exec(config) ?? []
  // The pattern "*" is skipped, because it matches every package too.
  return [...paths.matchAll(/"([^"*]+)(\*[^"]*)?"\s*:/g)].some(([, prefix = '', wildcard]) =>
    wildcard === undefined ? name === prefix : `${name}/`.startsWith(prefix),
  )
}

function isUnderBaseUrl(name: string, config: string, folder: string): boolean {
  const [, baseUrl] = /"baseUrl"\s*:\s*"([^"]*)"/.exec(config) ?? []
  if (baseUrl === undefined) return false
  const path = resolve(folder, baseUrl, name.replace(/\.js$/, ''))
  return ['', '.ts', '.tsx', '.js'].some((extension) => existsSync(path + extension))
}
