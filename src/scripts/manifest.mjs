/**
 * Strips scripts and devDependencies from package.json in `prepack`, and restores it in `postpack`.
 * npm 12 warns about installing a package with a `prepare` script, but an install from git needs
 * that script.
 */

import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'

/** In a folder that both git and npm ignore. */
const backupPath = 'node_modules/.package-of-the-clone.json'

if (process.env.npm_lifecycle_event === 'postpack') {
  if (existsSync(backupPath)) renameSync(backupPath, 'package.json')
} else {
  const text = readFileSync('package.json', 'utf8')
  const { scripts: _, devDependencies: __, ...rest } = JSON.parse(text)
  writeFileSync(backupPath, text)
  writeFileSync('package.json', `${JSON.stringify(rest, undefined, 2)}\n`)
}
