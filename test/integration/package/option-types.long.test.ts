/** Compares the values that each option accepts at run time with the built type declarations. */

import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { test } from 'tap'
import ts from 'typescript'
import { UsageError } from '../../../src/common/errors.js'
import { checkOption } from '../../../src/options/parse.js'
import { getOptionDefinition, type OptionName, optionNames } from '../../../src/options/registry.js'

const root = fileURLToPath(new URL('../../..', import.meta.url))

/** Every keyword of any option, as the help spells it. */
const keywords = new Set([
  ...['auto', 'info', 'silent'],
  ...optionNames.flatMap(
    (name) => getOptionDefinition(name).kind.placeholder?.match(/\b([a-z][a-z-]*|SIG\w+)/g) ?? [],
  ),
])
const switches = ['true', 'false']
const scalars = [
  ...switches,
  ...[0, 4, 9_229, 2e6].flatMap((number) => [`${number}`, `'${number}'`]),
  ...[...keywords, '5s', '300MB', '5%', 'cookie:id', '/path', '--inspect'].map(
    (text) => `'${text}'`,
  ),
]
/** Source code, so that both the compiler and the parser can be given it. */
const expressions = [
  ...scalars,
  ...['true', 'false', '4', "'auto'", "'/path'"].map((scalar) => `[${scalar}]`),
  ...['undefined', 'null', '[]', '{}', "{ A: 'a' }", '() => {}'],
  'process.env',
]

interface Assignment {
  readonly name: OptionName
  readonly expression: string
}

const assignments: Assignment[] = [
  ...optionNames.flatMap((name) => expressions.map((expression) => ({ name, expression }))),
  { name: 'handler', expression: "new URL('file:///h.js')" },
  { name: 'app', expression: "new URL('file:///app.js')" },
]

function runs({ name, expression }: Assignment): boolean {
  const value: unknown = new Function(`return ${expression}`)()
  try {
    if (value !== undefined) checkOption(name, value, name)
    return true
  } catch (error) {
    if (error instanceof UsageError) return false
    throw error
  }
}

/** The assignments that are valid in an object of this exported type. */
function selectCompiling(typeName: string, candidates: readonly Assignment[]): Set<Assignment> {
  const file = join(root, 'dist/assignments.ts')
  const text = [
    ...candidates.map(
      ({ name, expression }, i) => `const options${i}: Options = { ${name}: ${expression} }`,
    ),
    `import type { ${typeName} as Options } from './index.js'`,
  ].join('\n')
  const options = { module: ts.ModuleKind.NodeNext, skipLibCheck: true, strict: true }
  const host = ts.createCompilerHost(options)
  host.readFile = (path) => (path === file ? text : ts.sys.readFile(path))
  const program = ts.createProgram([file], options, host)
  const source = program.getSourceFile(file) as ts.SourceFile
  const failedLines = new Set(
    program
      .getSemanticDiagnostics(source)
      .map(({ start = 0 }) => source.getLineAndCharacterOfPosition(start).line),
  )
  return new Set(candidates.filter((_, line) => !failedLines.has(line)))
}

const format = ({ name, expression }: Assignment) => `${name}: ${expression}`

test('PreforkerConfig: every value that an option accepts at run time compiles', async (t) => {
  const running = assignments.filter(runs)
  const compiling = selectCompiling('PreforkerConfig', running)
  t.ok(running.map(format).includes('messages: true'))
  t.strictSame(running.filter((each) => !compiling.has(each)).map(format), [])
})

for (const typeName of ['PreforkerOptions', 'PreforkerConfig']) {
  test(`${typeName}: a boolean compiles exactly if the option accepts it`, async (t) => {
    const booleans = assignments.filter(({ expression }) => switches.includes(expression))
    const compiling = selectCompiling(typeName, booleans)
    t.strictSame([...compiling].map(format), booleans.filter(runs).map(format))
  })
}
