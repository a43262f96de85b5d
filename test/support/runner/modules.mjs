/**
 * Transpiles each module of src into `.tap/src`, for uncompiled test fixtures that import
 * preforkd's internal modules. They cannot use dist, which is bundled.
 */

import { readdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { writeChangedFiles } from './write-changed.mjs'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const modules = readdirSync(`${root}src`, { recursive: true, encoding: 'utf8' })

const { outputFiles } = await build({
  absWorkingDir: root,
  entryPoints: modules.filter((file) => file.endsWith('.ts')).map((file) => `src/${file}`),
  outdir: '.tap/src',
  outbase: 'src',
  format: 'esm',
  platform: 'node',
  target: 'node20',
  // For `npm run suite -- coverage`.
  sourcemap: process.env.NODE_V8_COVERAGE ? 'external' : false,
  logLevel: 'warning',
  write: false,
})
writeChangedFiles(outputFiles)
