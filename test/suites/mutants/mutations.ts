/** Generates small mutations of a source file from its syntax tree, for mutation testing. Pure. */

import ts from 'typescript'

/** Replaces the source from `start` to `end` with `text`. */
export interface Edit {
  readonly start: number
  readonly end: number
  readonly text: string
}

export interface Mutation extends Edit {
  /** A description of the kind of mutation. */
  readonly kind: string
  /**
   * An edit that keeps the behavior, but records when the mutation would have changed it. See
   * `applyProbe`.
   */
  readonly probe: Edit
}

const syntaxKind = ts.SyntaxKind

const boundaryOperators = new Map([
  [syntaxKind.LessThanToken, '<='],
  [syntaxKind.LessThanEqualsToken, '<'],
  [syntaxKind.GreaterThanToken, '>='],
  [syntaxKind.GreaterThanEqualsToken, '>'],
])

/**
 * Statements that are not mutated: log calls are only text, unref() shows only if nothing else
 * keeps the process alive, and caching affects only speed.
 */
const ignoredStatements = /(^|[.#])(log|logger|announcer|console)\b.*\(|\.unref\(\)$|^\S+ \?\?= /s

/**
 * Matches a minimum or maximum such as `a < b ? a : b` or `if (a < b) b = a`, where `<` and `<=`
 * are equivalent.
 */
const minOrMaxPattern = /^(?:if \()?(\S+) [<>]=? (\S+?)\)? (?:\? )?(?:\1 [:=] \2|\2 [:=] \1)$/

/**
 * Whether a condition only skips work that would do nothing, as in `if (list.length === 0) return`.
 */
function isEmptyShortcut(statement: ts.IfStatement): boolean {
  const isEmpty = /\.(length|size) === 0$/.test(statement.expression.getText())
  return isEmpty && /^return( \[\]| nothing)?$/.test(statement.thenStatement.getText())
}

const edit = (node: ts.Node, text: string): Edit => ({
  start: node.getStart(),
  end: node.end,
  text,
})

/**
 * A probe that fires whenever an expression is evaluated, or only when its truth value equals `is`.
 */
const probeWhen = (node: ts.Node, is?: boolean) => edit(node, `$tell(${node.getText()}, ${is})`)

type Change = [kind: string, node: ts.Node, text: string, probe: Edit]

function mutationsOfNode(node: ts.Node): Change[] {
  const negateCondition = (condition: ts.Node): Change => [
    'negate a condition',
    condition,
    `!(${condition.getText()})`,
    probeWhen(condition),
  ]
  if (ts.isIfStatement(node)) {
    const { expression, thenStatement, elseStatement } = node
    if (isEmptyShortcut(node)) return []
    const hasNoElse = elseStatement === undefined
    const rest = hasNoElse ? ';' : `if (${expression.getText()}) ${thenStatement.getText()}`
    // Removing the statement also removes any call in its condition, which can matter whatever the
    // call returns.
    const firesOn = hasNoElse && expression.getText().includes('(') ? undefined : hasNoElse
    return [
      negateCondition(expression),
      ['leave out a branch', node, rest, probeWhen(expression, firesOn)],
    ]
  }
  if (ts.isConditionalExpression(node)) {
    const { condition, whenTrue, whenFalse } = node
    return [
      negateCondition(condition),
      ['leave out a branch', node, `(${whenTrue.getText()})`, probeWhen(condition, false)],
      ['leave out a branch', node, `(${whenFalse.getText()})`, probeWhen(condition, true)],
    ]
  }
  if (ts.isExpressionStatement(node)) {
    return [['drop a statement', node, ';', edit(node, `$tell(), ${node.getText()}`)]]
  }
  if (ts.isBinaryExpression(node)) {
    const { left, operatorToken, right } = node
    const otherOperator = boundaryOperators.get(operatorToken.kind)
    if (otherOperator !== undefined) {
      if (minOrMaxPattern.test(node.parent.getText())) return []
      const argumentTexts = [
        left.getText(),
        right.getText(),
        `(a, b) => a ${operatorToken.getText()} b`,
      ]
      return [
        [
          'move a limit by one',
          operatorToken,
          otherOperator,
          edit(node, `$compare(${argumentTexts})`),
        ],
      ]
    }
    const { kind } = operatorToken
    if (kind !== syntaxKind.AmpersandAmpersandToken && kind !== syntaxKind.BarBarToken) return []
    return [left, right].map((side) => {
      const decisionProbe = probeWhen(side === left ? right : left, kind === syntaxKind.BarBarToken)
      return ['leave out a part of a condition', node, side.getText(), decisionProbe]
    })
  }
  if (ts.isCallExpression(node) && /^Math\.(min|max)$/.test(node.expression.getText())) {
    const argumentTexts = node.arguments.map((each) => each.getText())
    if (argumentTexts.length < 2) return []
    return argumentTexts.map((_, left) => {
      const remainingArguments = argumentTexts.filter((_, at) => at !== left).join(', ')
      return [
        'drop a bound',
        node,
        `${node.expression.getText()}(${remainingArguments})`,
        probeWhen(node),
      ]
    })
  }
  // `return await` is skipped, because the caller awaits the promise anyway.
  if (ts.isAwaitExpression(node) && !ts.isReturnStatement(node.parent)) {
    return [['do not wait', node, node.expression.getText(), probeWhen(node.expression)]]
  }
  if (ts.isBlock(node) && ts.isFunctionLike(node.parent) && node.statements.length > 1) {
    const [, second] = node.statements as unknown as [ts.Statement, ts.Statement]
    const text = second.getText()
    return [['return early', second, `return\n${text}`, edit(second, `$tell();${text}`)]]
  }
  const isFlag = node.kind === syntaxKind.TrueKeyword || node.kind === syntaxKind.FalseKeyword
  if (isFlag && !ts.isLiteralTypeNode(node.parent)) {
    return [['turn a flag', node, String(node.kind !== syntaxKind.TrueKeyword), probeWhen(node)]]
  }
  return []
}

/** All mutations of a file. Some may not compile. */
export function findMutations(source: string): Mutation[] {
  const file = ts.createSourceFile('source.ts', source, ts.ScriptTarget.ES2022, true)
  const mutations: Mutation[] = []
  const visit = (node: ts.Node): void => {
    // Do not mutate the text or level of log calls.
    if (ts.isExpressionStatement(node) && ignoredStatements.test(node.getText())) return
    for (const [kind, target, text, probe] of mutationsOfNode(node)) {
      mutations.push({ ...edit(target, text), kind, probe })
    }
    ts.forEachChild(node, visit)
  }
  visit(file)
  return mutations
}

export function applyEdit(source: string, { start, end, text }: Edit): string {
  return source.slice(0, start) + text + source.slice(end)
}

/**
 * Applies a mutation's probe, which appends the time and `name` to `hitsFile` at most every 20 ms.
 */
export function applyProbe(
  source: string,
  { probe }: Mutation,
  hitsFile: string,
  name: string,
): string {
  return `${applyEdit(source, probe)}
    import { appendFileSync as $append } from 'node:fs'
    var $toldAt
    function $tell(value, is = Boolean(value)) {
      if (Boolean(value) !== is || Date.now() - $toldAt < 20) return value
      $toldAt = Date.now()
      try { $append(${JSON.stringify(hitsFile)}, $toldAt + ${JSON.stringify(` ${name}\n`)}) } catch {}
      return value
    }
    function $compare(a, b, compare) {
      $tell(a === b, true)
      return compare(a, b)
    }`
}
