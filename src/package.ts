/** This package: the folder of its files, and its version. */

import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { UsageError } from './errors.js'

/** Read once: a deploy may remove the files while a server runs. */
let found: ReturnType<typeof packageAbove> | undefined

/**
 * The folder of this package, whichever file of it this module is a part of.
 * @throws UsageError if a bundle of another program has swallowed this module: kids and native code are not beside it
 */
export function packageFolder(): string {
  return ours().folder
}

/** The version in package.json. */
export function version(): string {
  return ours().version
}

/** The path of a program in `dist`, such as `cli/main.js`. */
export function builtFile(name: string): string {
  return join(packageFolder(), 'dist', name)
}

function ours() {
  found ??= packageAbove(import.meta.url)
  return found
}

function packageAbove(address?: string) {
  // A bundle for CommonJS has no address.
  let folder = address === undefined ? '/' : fileURLToPath(address)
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
