/**
 * Removes the .d.ts files that no entry point reaches. They cannot be imported, and make up a fifth
 * of the package.
 */

import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** The files that a declaration file imports. */
function importsOf(file) {
  const paths = readFileSync(file, 'utf8').matchAll(
    /(?:from |import |import\()['"](\.[^'"]+)\.js['"]/g,
  )
  return [...paths].map(([, path]) => join(dirname(file), `${path}.d.ts`))
}

/** @param {string} home the folder of the package */
export function removePrivateTypes(home) {
  const { exports } = JSON.parse(readFileSync(join(home, 'package.json'), 'utf8'))
  const needed = new Set()
  const add = (file) => {
    if (needed.has(file)) return
    needed.add(file)
    importsOf(file).forEach(add)
  }
  for (const { types } of Object.values(exports)) if (types !== undefined) add(join(home, types))
  for (const name of readdirSync(join(home, 'dist'), { recursive: true, encoding: 'utf8' })) {
    const file = join(home, 'dist', name)
    if (file.endsWith('.d.ts') && !needed.has(file)) rmSync(file)
  }
  // Otherwise the next incremental build would assume that they still exist.
  rmSync(join(home, 'dist/.tsbuildinfo'), { force: true })
}
