/** Lints a packed package with publint and attw ("Are the types wrong?"). */

import { readFileSync } from 'node:fs'
import { checkPackage, createPackageFromTarballData } from '@arethetypeswrong/core'
import { publint } from 'publint'

/**
 * The entry points for handlers are ES modules, which `require()` loads on current Node.js. They
 * have CommonJS types, because TypeScript's `module: node16` does not know that.
 */
const expectedProblems = ['CJSResolvesToESM', 'FalseCJS']

/** @returns {Promise<unknown[]>} */
export async function lintPackage(tarball, unpacked) {
  const { messages } = await publint({ pkgDir: unpacked, pack: false, strict: true })
  const checked = await checkPackage(createPackageFromTarballData(readFileSync(tarball)))
  const problems = checked.types === false ? [{ kind: 'no types' }] : checked.problems
  return [...messages, ...problems.filter(({ kind }) => !expectedProblems.includes(kind))]
}
