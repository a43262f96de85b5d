/** Lints a packed package with publint and attw ("Are the types wrong?"). */

import { readFileSync } from 'node:fs'
import { checkPackage, createPackageFromTarballData } from '@arethetypeswrong/core'
import { publint } from 'publint'

/**
 * Expected for an ESM-only package under CommonJS and old resolvers. docs/reference/handlers.md covers such
 * programs.
 */
const expectedProblems = ['CJSResolvesToESM', 'NoResolution']

/** @returns {Promise<unknown[]>} */
export async function lintPackage(tarball, unpacked) {
  const { messages } = await publint({ pkgDir: unpacked, pack: false, strict: true })
  const checked = await checkPackage(createPackageFromTarballData(readFileSync(tarball)))
  const problems = checked.types === false ? [{ kind: 'no types' }] : checked.problems
  return [...messages, ...problems.filter(({ kind }) => !expectedProblems.includes(kind))]
}
