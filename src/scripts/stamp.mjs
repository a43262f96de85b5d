/**
 * Records which sources `npm run prebuilds` has compiled, so that outdated binaries are never
 * packed.
 */

import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const stampFile = 'prebuilds/sources.sha256'

/** @param {string} home */
function hashSources(home) {
  const hash = createHash('sha256')
  const files = readdirSync(join(home, 'src'), { recursive: true, encoding: 'utf8' })
  for (const file of files.filter((name) => /\.(c|h|gyp)$/.test(name)).sort()) {
    hash.update(`${file}\0`).update(readFileSync(join(home, 'src', file)))
  }
  return `${hash.digest('hex')}\n`
}

/** @param {string} home the folder of the package */
export function stampPrebuilds(home) {
  writeFileSync(join(home, stampFile), hashSources(home))
}

/** @param {string} home the folder of the package */
export function hasCurrentPrebuilds(home) {
  const path = join(home, stampFile)
  return existsSync(path) && readFileSync(path, 'utf8') === hashSources(home)
}
