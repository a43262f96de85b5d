/** Small deliberate breaks of a source file, made from its syntax tree. Pure. */

import ts from 'typescript'

/** Replaces what stands from `start` to `end` by `text`. */
export interface Edit {
  readonly start: number
  readonly end: number
  readonly text: string
}

export interface Break extends Edit {
  /** What it does, in words. */
  readonly kind: string
  /** Changes nothing, but tells when the break would. See `probed`. */
  readonly probe: Edit
}

const token = ts.SyntaxKind

const moved = new Map([
  [token.LessThanToken, '<='],
  [token.LessThanEqualsToken, '<'],
  [token.GreaterThanToken, '>='],
  [token.GreaterThanEqualsToken, '>'],
])

/**
 * Log lines are texts. Whether a timer keeps a process alive shows only where nothing else does, and whether a value is kept
 * only in the time that it takes.
 */
const harmless = /(^|[.#])(log|logger|announcer|console)\b.*\(|\.unref\(\)$|^\S+ \?\?= /s

/** The smaller or larger of two, as in `a < b ? a : b` or `if (a < b) b = a`: of equal ones, either will do. */
const choice = /^(?:if \()?(\S+) [<>]=? (\S+?)\)? (?:\? )?(?:\1 [:=] \2|\2 [:=] \1)$/

/** A condition that only spares a loop, or a call, that would find nothing to do: `if (list.length === 0) return`. */
function sparesWork(statement: ts.IfStatement): boolean {
  const isEmpty = /\.(length|size) === 0$/.test(statement.expression.getText())
  return isEmpty && /^return( \[\]| nothing)?$/.test(statement.thenStatement.getText())
}

const edit = (node: ts.Node, text: string): Edit => ({
  start: node.getStart(),
  end: node.end,
  text,
})

/** A probe that tells whenever an expression is evaluated, or only if it is true or false. */
const when = (node: ts.Node, is?: boolean) => edit(node, `$tell(${node.getText()}, ${is})`)

type Change = [kind: string, node: ts.Node, text: string, probe: Edit]

function changesOf(node: ts.Node): Change[] {
  const negated = (it: ts.Node): Change => [
    'negate a condition',
    it,
    `!(${it.getText()})`,
    when(it),
  ]
  if (ts.isIfStatement(node)) {
    const { expression, thenStatement, elseStatement } = node
    if (sparesWork(node)) return []
    const isAlone = elseStatement === undefined
    const rest = isAlone ? ';' : `if (${expression.getText()}) ${thenStatement.getText()}`
    // A call in the condition goes with the statement, which may show whatever it returns.
    const tellsIf = isAlone && expression.getText().includes('(') ? undefined : isAlone
    return [negated(expression), ['leave out a branch', node, rest, when(expression, tellsIf)]]
  }
  if (ts.isConditionalExpression(node)) {
    const { condition, whenTrue, whenFalse } = node
    return [
      negated(condition),
      ['leave out a branch', node, `(${whenTrue.getText()})`, when(condition, false)],
      ['leave out a branch', node, `(${whenFalse.getText()})`, when(condition, true)],
    ]
  }
  if (ts.isExpressionStatement(node)) {
    return [['drop a statement', node, ';', edit(node, `$tell(), ${node.getText()}`)]]
  }
  if (ts.isBinaryExpression(node)) {
    const { left, operatorToken, right } = node
    const other = moved.get(operatorToken.kind)
    if (other !== undefined) {
      if (choice.test(node.parent.getText())) return []
      const words = [left.getText(), right.getText(), `(a, b) => a ${operatorToken.getText()} b`]
      return [['move a limit by one', operatorToken, other, edit(node, `$compare(${words})`)]]
    }
    const { kind } = operatorToken
    if (kind !== token.AmpersandAmpersandToken && kind !== token.BarBarToken) return []
    return [left, right].map((side) => {
      const decides = when(side === left ? right : left, kind === token.BarBarToken)
      return ['leave out a part of a condition', node, side.getText(), decides]
    })
  }
  if (ts.isCallExpression(node) && /^Math\.(min|max)$/.test(node.expression.getText())) {
    const texts = node.arguments.map((each) => each.getText())
    if (texts.length < 2) return []
    return texts.map((_, left) => {
      const rest = texts.filter((_, at) => at !== left).join(', ')
      return ['drop a bound', node, `${node.expression.getText()}(${rest})`, when(node)]
    })
  }
  // Whoever gets the promise waits for it.
  if (ts.isAwaitExpression(node) && !ts.isReturnStatement(node.parent)) {
    return [['do not wait', node, node.expression.getText(), when(node.expression)]]
  }
  if (ts.isBlock(node) && ts.isFunctionLike(node.parent) && node.statements.length > 1) {
    const [, second] = node.statements as unknown as [ts.Statement, ts.Statement]
    const text = second.getText()
    return [['return early', second, `return\n${text}`, edit(second, `$tell();${text}`)]]
  }
  const isFlag = node.kind === token.TrueKeyword || node.kind === token.FalseKeyword
  if (isFlag && !ts.isLiteralTypeNode(node.parent)) {
    return [['turn a flag', node, String(node.kind !== token.TrueKeyword), when(node)]]
  }
  return []
}

/** All breaks of a file; some of them may not compile. */
export function breaksOf(source: string): Break[] {
  const file = ts.createSourceFile('source.ts', source, ts.ScriptTarget.ES2022, true)
  const breaks: Break[] = []
  const visit = (node: ts.Node): void => {
    // What a log line says, and with which level, is text.
    if (ts.isExpressionStatement(node) && harmless.test(node.getText())) return
    for (const [kind, place, text, probe] of changesOf(node)) {
      breaks.push({ ...edit(place, text), kind, probe })
    }
    ts.forEachChild(node, visit)
  }
  visit(file)
  return breaks
}

export function broken(source: string, { start, end, text }: Edit): string {
  return source.slice(0, start) + text + source.slice(end)
}

/** The source with the probe of a break. It appends the time and `name` to the file `notes`, at most every 20 ms. */
export function probed(source: string, { probe }: Break, notes: string, name: string): string {
  return `${broken(source, probe)}
    import { appendFileSync as $append } from 'node:fs'
    var $toldAt
    function $tell(value, is = Boolean(value)) {
      if (Boolean(value) !== is || Date.now() - $toldAt < 20) return value
      $toldAt = Date.now()
      try { $append(${JSON.stringify(notes)}, $toldAt + ${JSON.stringify(` ${name}\n`)}) } catch {}
      return value
    }
    function $compare(a, b, compare) {
      $tell(a === b, true)
      return compare(a, b)
    }`
}
