/** Generates docs/api.md from the doc comments of the package's exports. Used by docs.test.ts. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { exitCodes } from '../../src/errors.js'
import { type Declared, isHidden, Sources } from './exports.js'
import { table, wrapped } from './text.js'

/** The types whose members the page lists, in this order. Other types are only named. */
const listed: readonly string[] = ['Preforker', 'Kid', 'Counters']
/** How many sentences of each doc comment the page includes. */
const sentences = 2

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
  const sources = new Sources(root)
  const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const shown = new Set<string>()
  let page = intro
  for (const [entry, { types }] of Object.entries<{ types?: string }>(exports)) {
    if (types === undefined) continue
    const path = types.replace('./dist', 'src').replace('.d.ts', '.ts')
    const fresh = sources.exportsOf(path).filter(({ name }) => !shown.has(name))
    page += entryDoc(sources, entry.replace('.', 'preforkd'), fresh)
    for (const { name } of fresh) shown.add(name)
  }
  return page
}

function entryDoc(sources: Sources, entry: string, exported: readonly Declared[]): string {
  const errors = exported.filter(({ path }) => path === 'src/errors.ts')
  const rest = exported.filter((each) => !errors.includes(each))
  const objects = listed.flatMap((name) => rest.filter((each) => each.name === name))
  const events = rest.filter(({ name }) => name === 'PreforkerEvents')
  const others = rest.filter((each) => ![...objects, ...events].includes(each))
  const values = others.filter(({ node }) => !isType(node))
  const types = others.filter(({ node }) => isType(node))
  for (const each of types) {
    // These comments are not on the page, but must exist because editors show them.
    const members = ts.isInterfaceDeclaration(each.node) ? [each.node, ...each.node.members] : []
    for (const member of members) docOf(each, member)
  }
  const names = types.map(({ name }) => `\`${name}\``).join(', ')
  return [
    `\n## ${entry}\n\n`,
    ...values.map((each) => wrapped(`\`${headOf(each)}\`: ${docOf(each)}`, '- ')),
    ...objects.map((each) => membersDoc(sources, each)),
    ...events.map((each) => eventsDoc(sources, each)),
    errors.length === 0 ? '' : errorsDoc(errors),
    names === '' ? '' : `\n${wrapped(`Types: ${names}.`)}`,
  ].join('')
}

function isType(node: ts.Node): boolean {
  return ts.isInterfaceDeclaration(node) || ts.isTypeAliasDeclaration(node)
}

/** The signature of a function, or the name of a class. */
function headOf({ name, node }: Declared): string {
  return ts.isClassDeclaration(node) ? `class ${name}` : signatureOf(node)
}

/** Documents a class or interface and its public members. */
function membersDoc(sources: Sources, declared: Declared): string {
  const { members } = declared.node as ts.ClassDeclaration | ts.InterfaceDeclaration
  const items = [...members, ...sources.addedTo(declared.name)]
    .filter((member) => !isHidden(member))
    .map((member) => wrapped(`\`${signatureOf(member)}\`: ${docOf(declared, member)}`, '- '))
  return `\n### ${declared.name}\n\n${wrapped(docOf(declared))}\n${items.join('')}`
}

function eventsDoc(sources: Sources, declared: Declared): string {
  const { members } = declared.node as ts.InterfaceDeclaration
  const rows = [...members, ...sources.addedTo(declared.name)].map((member) => {
    const [, name = '', told = ''] = /^(\w+): \[ ?(.*?),? ?\]$/.exec(signatureOf(member)) ?? []
    // List only the field names; editors show their types.
    const names = told.startsWith('{') ? [...told.matchAll(/(\w+):/g)].map(([, each]) => each) : []
    return [`\`${name}\``, names.map((each) => `\`${each}\``).join(', '), docOf(declared, member)]
  })
  return `\n### Events\n\n${table(['event', 'carries', 'when'], rows)}`
}

function errorsDoc(errors: readonly Declared[]): string {
  const rows = errors.map((declared) => {
    const code = /exitCode = exitCodes\.(\w+)/.exec(declared.node.getText())?.[1]
    const number = exitCodes[code as keyof typeof exitCodes]
    return [`\`${declared.name}\``, `${number ?? ''}`, docOf(declared)]
  })
  return `${errorsIntro}${table(['class', '`exitCode`', 'whose fault'], rows)}`
}

/** The first sentences of a declaration's doc comment. */
function docOf({ name, path, node }: Declared, member: ts.Node = node): string {
  const doc = (member as { jsDoc?: ts.JSDoc[] }).jsDoc?.at(-1)
  const text = ts.getTextOfJSDocComment(doc?.comment)
  if (text === undefined) {
    throw new Error(`${name} in ${path} has no doc comment at ${signatureOf(member)}`)
  }
  const all = text.replaceAll(/\s+/g, ' ').split(/(?<=\.) (?=[A-Z`])/)
  return all
    .slice(0, sentences)
    .join(' ')
    .replaceAll(/docs\/(\w+\.md)/g, '[$1]($1)')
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
