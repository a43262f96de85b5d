/**
 * Transpiles each module of src into `.tap/src`, for uncompiled test fixtures that import
 * preforkd's internal modules. They cannot use dist, which is bundled.
 */

import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'

const root = fileURLToPath(new URL('..', import.meta.url))
const modules = readdirSync(`${root}src`, { recursive: true, encoding: 'utf8' })

const { outputFiles } = await build({
  absWorkingDir: root,
  entryPoints: modules.filter((file) => file.endsWith('.ts')).map((file) => `src/${file}`),
  outdir: '.tap/src',
  outbase: 'src',
  format: 'esm',
  platform: 'node',
  target: 'node20',
  logLevel: 'warning',
  write: false,
})
// Skip unchanged files, because another test run may be reading them.
for (const { path, text } of outputFiles) {
  if (existsSync(path) && readFileSync(path, 'utf8') === text) continue
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}
