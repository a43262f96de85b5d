/** Extracts the first words of log lines from the bundles of a built checkout. */

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'

/**
 * Lists the first words that a release has promised. A release whose lines have an `event` promises
 * no further ones: frozen.txt has its events.
 */
export function listLogLines(folder: string): string[] {
  if (existsSync(join(folder, 'src/common/log-events.ts'))) return []
  const loggedPrefixes = findPrefixes(folder, (node) => {
    const isCall = ts.isCallExpression(node) && isLogger.test(node.expression.getText())
    return isCall ? node.arguments.at(-1) : undefined
  })
  return [...loggedPrefixes, ...documentedLogLines(folder)]
}

const isLogger = /\blog(ger)?(\.\w+|\[.*\])$/

/**
 * The log lines that an old release's docs/troubleshooting.md quotes. This covers those that are
 * built far from where they are logged.
 */
function documentedLogLines(folder: string): string[] {
  const path = join(folder, 'docs/troubleshooting.md')
  if (!existsSync(path)) return []
  const page = readFileSync(path, 'utf8')
  // Other tables have the names of fields, such as `kid`, with which many other texts begin.
  const section =
    page.split(/^## /m).find((each) => /^(Log lines|What a log line means)\n/.test(each)) ?? ''
  const lines = [...section.matchAll(/^\| `(.+?)`/gm)].map(([, line = '']) => {
    const words = line.replace(/:.*/, ':').replaceAll(/\d+/g, '...')
    return `log line: ${words.replace(/,? ?\.\.\.$/, '')}`
  })
  return findPrefixes(folder, selectString).filter((text) =>
    lines.some((line) => text.startsWith(line)),
  )
}

/** Lists the prefix of every string in the bundles, logged or not. */
export function listStrings(folder: string): string[] {
  return findPrefixes(folder, selectString).flatMap(withAndWithoutColon)
}

function selectString(node: ts.Node): ts.Node | undefined {
  return ts.isStringLiteralLike(node) || ts.isTemplateExpression(node) ? node : undefined
}

/** A message that was released without a colon keeps its first words if an explanation follows. */
export function withAndWithoutColon(words: string): string[] {
  return words.endsWith(':') ? [words, words.slice(0, -1)] : [words]
}

function findPrefixes(folder: string, select: (node: ts.Node) => ts.Node | undefined): string[] {
  const prefixes = new Set<string>()
  const visit = (node: ts.Node): void => {
    const text = select(node)
    for (const words of text === undefined ? [] : firstWordsOf(text))
      prefixes.add(`log line: ${words}`)
    // The bundles of earlier releases keep some of their code in strings.
    if (ts.isNoSubstitutionTemplateLiteral(node) && node.text.includes('partModules['))
      visit(ts.createSourceFile('part.cjs', node.text, ts.ScriptTarget.Latest, true))
    ts.forEachChild(node, visit)
  }
  const dist = join(folder, 'dist')
  for (const file of readdirSync(dist, { recursive: true, encoding: 'utf8' })) {
    if (!/\.c?js$/.test(file)) continue
    const text = readFileSync(join(dist, file), 'utf8')
    visit(ts.createSourceFile(file, text, ts.ScriptTarget.Latest, true))
  }
  return [...prefixes]
}

/** Returns the words up to the first colon, for each text that an expression may become. */
export function firstWordsOf(message: ts.Node): string[] {
  return possibleStrings(message).flatMap((line) => {
    const words = /^[a-z]\w*( .*?)?(:|$)/i.exec(line)?.[0]
    // An empty substitution leaves a gap, and no line is really logged like that.
    return words === undefined || / [ :,]/.test(words) ? [] : [words]
  })
}

/**
 * The strings that an expression can evaluate to. `...` stands for a value that is only known at
 * run time.
 */
function possibleStrings(node: ts.Node): string[] {
  if (ts.isStringLiteralLike(node)) return [node.text]
  if (ts.isParenthesizedExpression(node)) return possibleStrings(node.expression)
  if (ts.isConditionalExpression(node)) {
    return [...possibleStrings(node.whenTrue), ...possibleStrings(node.whenFalse)]
  }
  if (ts.isTemplateExpression(node)) {
    return node.templateSpans.reduce(
      (before, { expression, literal }) =>
        before.flatMap((head) =>
          // Only the text up to the first colon is needed.
          head.includes(':')
            ? [head]
            : possibleStrings(expression).map((value) => head + value + literal.text),
        ),
      [node.head.text],
    )
  }
  const value = ts.isIdentifier(node) ? findInitializer(node) : undefined
  return value === undefined ? ['...'] : possibleStrings(value)
}

/** The initializer of a constant that is declared in an enclosing block. */
function findInitializer({ text, parent }: ts.Identifier): ts.Expression | undefined {
  for (let block = parent; block !== undefined && !ts.isSourceFile(block); block = block.parent) {
    if (!ts.isBlock(block) && !ts.isCaseClause(block)) continue
    for (const statement of block.statements) {
      if (!ts.isVariableStatement(statement)) continue
      if (statement.declarationList.flags & ts.NodeFlags.Let) continue
      const declaration = statement.declarationList.declarations.find(
        ({ name }) => ts.isIdentifier(name) && name.text === text,
      )
      if (declaration !== undefined) return declaration.initializer
    }
  }
  return undefined
}
