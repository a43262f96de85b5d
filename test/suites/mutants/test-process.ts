/**
 * Runs pure tests against one mutant after another. Each module is compiled once and evaluated anew
 * for each mutant, which takes far less time than a build and a new process.
 */

import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { compileFunction } from 'node:vm'
import { transformSync } from 'esbuild'
import { Test } from 'tap'

/** The test files to run, in order, and the source that replaces a file meanwhile. */
export interface TestRequest {
  readonly testFiles: readonly string[]
  readonly mutant?: { readonly file: string; readonly source: string }
}

/** Empty if all tests have passed. */
export interface TestReply {
  readonly failure?: string
  readonly testFile?: string
}

const requirePackage = createRequire(import.meta.url)
const compiledModules = new Map<string, ReturnType<typeof compileFunction>>()

function compileModule(path: string, source: string): ReturnType<typeof compileFunction> {
  const define = { 'import.meta.url': JSON.stringify(pathToFileURL(path)) }
  const { code } = transformSync(source, { loader: 'ts', format: 'cjs', define })
  return compileFunction(`'use strict';${code}`, ['module', 'require'], { filename: path })
}

/** Returns a `require` for the project's files that has its own instances of them. */
function createLoader({ mutant }: TestRequest, tap: object): (path: string) => unknown {
  const modules = new Map<string, { exports: unknown }>()
  return function load(path): unknown {
    if (modules.has(path)) return modules.get(path)?.exports
    const module = { exports: {} }
    modules.set(path, module)
    const original = compiledModules.get(path) ?? compileModule(path, readFileSync(path, 'utf8'))
    compiledModules.set(path, original)
    const isMutated = mutant !== undefined && resolve(mutant.file) === path
    const evaluate = isMutated ? compileModule(path, mutant.source) : original
    evaluate(module, (name: string) => {
      if (name.startsWith('.')) return load(resolve(dirname(path), name.replace(/\.js$/, '.ts')))
      return name === 'tap' ? tap : requirePackage(name)
    })
    return module.exports
  }
}

type TestBody = (t: unknown) => Promise<void>

async function runUntilFailure(request: TestRequest): Promise<TestReply> {
  const tests: [title: string, body: TestBody][] = []
  const load = createLoader(request, { test: (...test: [string, TestBody]) => tests.push(test) })
  for (const testFile of request.testFiles) {
    try {
      load(resolve(testFile))
    } catch (error) {
      return { testFile, failure: String(error) }
    }
    const options = { name: testFile, timeout: 0, diagnostic: false }
    const root = new Test(options)
    root.resume()
    for (const [title, body] of tests.splice(0)) {
      const result = await root.test(title, { ...options, name: title }, body)
      if (!result?.ok) return { testFile, failure: title }
    }
    root.end()
  }
  return {}
}

process.on('message', async (request: TestRequest) => {
  process.send?.({ reply: await runUntilFailure(request) })
})
process.on('disconnect', () => process.exit())
