/**
 * Refuses assertions that cannot fail. `t.match` and its relatives check only what their pattern
 * contains, so an empty `[]` or `{}` in a pattern accepts any array or object.
 */

import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'tap'
import ts from 'typescript'

/** The assertions that ignore extra members, each with the position of its pattern. */
const patternIndexByAssertion = new Map([
  ['match', 1],
  ['matchStrict', 1],
  ['has', 1],
  ['hasStrict', 1],
  ['resolveMatch', 1],
  ['rejects', 1],
  ['throws', 1],
])

/** The empty literals in a pattern. Arguments of calls are skipped, because they are not patterns. */
function findEmptyLiterals(node: ts.Node): ts.Node[] {
  if (ts.isArrayLiteralExpression(node)) {
    return node.elements.length === 0 ? [node] : node.elements.flatMap(findEmptyLiterals)
  }
  if (ts.isObjectLiteralExpression(node)) {
    return node.properties.length === 0 ? [node] : node.properties.flatMap(findEmptyLiterals)
  }
  if (ts.isPropertyAssignment(node)) return findEmptyLiterals(node.initializer)
  if (ts.isConditionalExpression(node)) {
    return [node.whenTrue, node.whenFalse].flatMap(findEmptyLiterals)
  }
  if (ts.isAsExpression(node) || ts.isParenthesizedExpression(node)) {
    return findEmptyLiterals(node.expression)
  }
  return []
}

/** The line of each empty literal in the pattern of such an assertion. */
function findEmptyPatterns(text: string): number[] {
  const source = ts.createSourceFile('test.ts', text, ts.ScriptTarget.ES2022)
  const lines: number[] = []
  const visit = (node: ts.Node): void => {
    if (ts.isCallExpression(node) && ts.isPropertyAccessExpression(node.expression)) {
      const pattern = node.arguments[patternIndexByAssertion.get(node.expression.name.text) ?? -1]
      for (const literal of pattern === undefined ? [] : findEmptyLiterals(pattern)) {
        lines.push(source.getLineAndCharacterOfPosition(literal.getStart(source)).line + 1)
      }
    }
    ts.forEachChild(node, visit)
  }
  visit(source)
  return lines
}

test('assertions: no pattern has an empty [] or {}; use t.strictSame for those', async (t) => {
  const folder = new URL('..', import.meta.url)
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(
    (file) => file.endsWith('.ts') && !/(^|\/)(node_modules|\.tap)\//.test(file),
  )
  t.ok(files.includes('support/assertions.long.test.ts'), 'the tests were found')
  const locations = files.flatMap((file) =>
    findEmptyPatterns(readFileSync(new URL(file, folder), 'utf8')).map(
      (line) => `test/${file}:${line}`,
    ),
  )
  t.strictSame(locations, [])
})

test('assertions: the check finds empty patterns at any depth, and nothing else', async (t) => {
  for (const [code, count] of [
    ['t.match(found, [])', 1],
    ['t.has(found, {})', 1],
    ['t.hasStrict(found, { exit: 0, errors: [], kids: [{ tags: {} }] })', 2],
    ['t.match(found, { errors: isBad ? [/bad/] : ([] as string[]) })', 1],
    ['await t.rejects(promise, { causes: [] })', 1],
    ['t.match([], [1])', 0],
    ['t.match(found, expected({}))', 0],
    ['t.match(found, { ...(isBad ? { exit: 1 } : {}), pid: Number })', 0],
    ['t.strictSame(found, [])', 0],
    ['t.matchOnly(found, { errors: [] })', 0],
  ] as const) {
    t.equal(findEmptyPatterns(code).length, count, code)
  }
})
