/**
 * `import()` for the parent, whose bundle must not contain that syntax: tsx rewrites every file
 * that does, which takes 180 MB for the bundle.
 */

import { Module } from 'node:module'
import { fileURLToPath } from 'node:url'

interface CompilableModule extends Module {
  _compile(source: string, filename: string): void
}

/** Imports a module of the user. An ES module that was compiled to CommonJS keeps its exports. */
export async function importModule(url: string): Promise<unknown> {
  // `new Function` would fail under --disallow-code-generation-from-strings.
  const importer = new Module(
    fileURLToPath(new URL('importer.cjs', import.meta.url)),
  ) as CompilableModule
  importer._compile('module.exports = (url) => import(url)', importer.id)
  const namespace = await importer.exports(url)
  const { default: exported } = namespace
  return exported?.__esModule && 'default' in exported ? exported : namespace
}
