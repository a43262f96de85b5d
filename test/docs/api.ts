/** Generates docs/reference/api.md from the doc comments of the package's exports. Used by docs.test.ts. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { exitCodes } from '../../src/common/errors.js'
import { type Declaration, isHidden, SourceIndex } from './exports.js'
import { markdownTable, wrapText } from './markdown.js'

/** The types whose members the page lists, in this order. Other types are only named. */
const typesWithMembers: readonly string[] = ['Preforker', 'Kid', 'Counters']
/** How many sentences of each doc comment the page includes. */
const maxSentences = 2

const intro = `
# API

What programs and handler modules can import. Your editor shows the types, and
the rest of each comment.
`

const errorsIntro = `
### Errors

\`message\` is one plain sentence. The command ends with \`exitCode\`.

`

/** Generates the page. Throws if an export or one of its members has no doc comment. */
export function apiDoc(root: string): string {
  const sources = new SourceIndex(root)
  const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const shownNames = new Set<string>()
  let page = intro
  for (const [entry, { types }] of Object.entries<{ types?: string }>(exports)) {
    if (types === undefined) continue
    const path = types.replace('./dist', 'src').replace('.d.ts', '.ts')
    const newExports = sources.exportsOf(path).filter(({ name }) => !shownNames.has(name))
    page += entryDoc(entry.replace('.', 'preforkd'), newExports)
    for (const { name } of newExports) shownNames.add(name)
  }
  return page
}

function entryDoc(entry: string, declarations: readonly Declaration[]): string {
  const errors = declarations.filter(({ path }) => path === 'src/common/errors.ts')
  const nonErrors = declarations.filter((each) => !errors.includes(each))
  const objects = typesWithMembers.flatMap((name) => nonErrors.filter((each) => each.name === name))
  const events = nonErrors.filter(({ name }) => name === 'PreforkerEvents')
  const otherExports = nonErrors.filter((each) => ![...objects, ...events].includes(each))
  const values = otherExports.filter(({ node }) => !isType(node))
  const types = otherExports.filter(({ node }) => isType(node))
  for (const typeDeclaration of types) {
    // These comments are not on the page, but must exist because editors show them.
    const members = ts.isInterfaceDeclaration(typeDeclaration.node)
      ? [typeDeclaration.node, ...typeDeclaration.node.members]
      : []
    for (const member of members) docSummary(typeDeclaration, member)
  }
  const names = types.map(({ name }) => `\`${name}\``).join(', ')
  return [
    `\n## ${entry}\n\n`,
    ...values.map((each) => wrapText(`\`${headOf(each)}\`: ${docSummary(each)}`, '- ')),
    ...objects.map((each) => membersDoc(each)),
    ...events.map((each) => eventsDoc(each)),
    errors.length === 0 ? '' : errorsDoc(errors),
    names === '' ? '' : `\n${wrapText(`Types: ${names}.`)}`,
  ].join('')
}

function isType(node: ts.Node): boolean {
  return ts.isInterfaceDeclaration(node) || ts.isTypeAliasDeclaration(node)
}

/** The signature of a function, or the name of a class. */
function headOf({ name, node }: Declaration): string {
  return ts.isClassDeclaration(node) ? `class ${name}` : signatureOf(node)
}

/** Documents a class or interface and its public members. */
function membersDoc(declaration: Declaration): string {
  const { members } = declaration.node as ts.ClassDeclaration | ts.InterfaceDeclaration
  const items = [...members]
    .filter((member) => !isHidden(member))
    .map((member) =>
      wrapText(`\`${signatureOf(member)}\`: ${docSummary(declaration, member)}`, '- '),
    )
  return `\n### ${declaration.name}\n\n${wrapText(docSummary(declaration))}\n${items.join('')}`
}

function eventsDoc(declaration: Declaration): string {
  const { members } = declaration.node as ts.InterfaceDeclaration
  const rows = members.map((member) => {
    const [, name = '', payload = ''] = /^(\w+): \[ ?(.*?),? ?\]$/.exec(signatureOf(member)) ?? []
    // List only the field names; editors show their types.
    const names = payload.startsWith('{')
      ? [...payload.matchAll(/(\w+):/g)].map(([, each]) => each)
      : []
    return [
      `\`${name}\``,
      names.map((each) => `\`${each}\``).join(', '),
      docSummary(declaration, member),
    ]
  })
  return `\n### Events\n\n${markdownTable(['event', 'carries', 'when'], rows)}`
}

function errorsDoc(errors: readonly Declaration[]): string {
  const rows = errors.map((declared) => {
    const code = /exitCode = exitCodes\.(\w+)/.exec(declared.node.getText())?.[1]
    const number = exitCodes[code as keyof typeof exitCodes]
    return [`\`${declared.name}\``, `${number ?? ''}`, docSummary(declared)]
  })
  return `${errorsIntro}${markdownTable(['class', '`exitCode`', 'whose fault'], rows)}`
}

/** The first sentences of a declaration's doc comment. */
function docSummary({ name, path, node }: Declaration, member: ts.Node = node): string {
  const doc = (member as { jsDoc?: ts.JSDoc[] }).jsDoc?.at(-1)
  const text = ts.getTextOfJSDocComment(doc?.comment)
  if (text === undefined) {
    throw new Error(`${name} in ${path} has no doc comment at ${signatureOf(member)}`)
  }
  const allSentences = text.replaceAll(/\s+/g, ' ').split(/(?<=\.) (?=[A-Z`])/)
  return allSentences
    .slice(0, maxSentences)
    .join(' ')
    .replaceAll(/docs\/(?:reference\/)?(\w+\.md)/g, '[$1]($1)')
}

/**
 * The source text of a declaration, without its body and without modifiers that do not matter to
 * callers.
 */
function signatureOf(node: ts.Node): string {
  const { body } = node as { body?: ts.Node }
  const short = node
    .getSourceFile()
    .text.slice(node.getStart(), body?.getStart() ?? node.end)
    .trim()
    .replace(/^(export )?(async |readonly |get |function )*/, '')
    .replaceAll(/\s+/g, ' ')
    .replace(/(\?: .*) \| undefined$/, '$1')
  if (ts.isVariableStatement(node)) return short.replace(/^const | = .*/g, '')
  return ts.isGetAccessor(node) ? short.replace('()', '') : short
}
