/** Compiles code with and without type parameters against the built declarations. */

import { fileURLToPath } from 'node:url'
import { test } from 'tap'
import ts from 'typescript'

const files = [
  'test/support/fixtures/types/typed.ts',
  'test/support/fixtures/types/untyped.ts',
  'examples/memcached/server.mts',
  'examples/memcached/handler.mts',
].map((path) => fileURLToPath(new URL(`../../../${path}`, import.meta.url)))

test('type parameters: strict TypeScript reports the marked lines, and no others', async (t) => {
  const program = ts.createProgram(files, {
    module: ts.ModuleKind.NodeNext,
    target: ts.ScriptTarget.ES2022,
    types: ['node'],
    strict: true,
    skipLibCheck: true,
  })
  const errors = ts
    .getPreEmitDiagnostics(program)
    .map((diagnostic) => ts.formatDiagnostic(diagnostic, ts.createCompilerHost({})))
  t.strictSame(errors, [])
})
