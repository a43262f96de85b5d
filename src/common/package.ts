/** Locates this package's folder and reads its version. */

import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { UsageError } from './errors.js'

/** Cached, because a deploy may remove the files while a server runs. */
let cachedPackage: ReturnType<typeof findPackage> | undefined

/**
 * The root folder of this package, whichever bundle this module is part of.
 * @throws UsageError if another program has bundled this module, because the kid and the addon are
 * then not next to it
 */
export function packageFolder(): string {
  return getPackageInfo().folder
}

/** The version in package.json. */
export function packageVersion(): string {
  return getPackageInfo().version
}

/** The path of a file in `dist`, such as `cli/main.js`. */
export function distFilePath(name: string): string {
  return join(packageFolder(), 'dist', name)
}

function getPackageInfo() {
  cachedPackage ??= findPackage(import.meta.url)
  return cachedPackage
}

function findPackage(moduleUrl?: string) {
  // In a CommonJS bundle, import.meta.url is undefined.
  let folder = moduleUrl === undefined ? '/' : fileURLToPath(moduleUrl)
  while (folder !== dirname(folder)) {
    folder = dirname(folder)
    const file = join(folder, 'package.json')
    if (!existsSync(file)) continue
    const { name, version } = JSON.parse(readFileSync(file, 'utf8'))
    if (name === 'preforkd') return { folder, version: version as string }
    break
  }
  throw new UsageError(
    'preforkd cannot be bundled: mark it as external, as in `esbuild --external:preforkd`',
  )
}
