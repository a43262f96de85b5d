/** Generates docs/reference/api.md from the doc comments of the package's exports. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { exitCodes } from '../../src/common/errors.js'
import { type Declaration, type Export, overloadsOf, SourceIndex } from './exports.js'
import { codeList, markdownList, wrapText } from './markdown.js'

/** The types that get a section, in this order, with how many sentences to show of each member. */
const sentenceCountByType: Readonly<Record<string, number>> = {
  Preforker: 2,
  Kid: 2,
  ServerStatus: 1,
  KidStatus: 1,
  ListenerStatus: 1,
  StatusCounters: 1,
  Counters: 1,
}
/** Of these, the page names the members. Other types are only named. */
const typesWithMemberNames: readonly string[] = [
  'CanaryStatus',
  'ComparedRelease',
  'DetachedStatus',
  'ReleaseStatus',
  'ReloadMode',
  'RollbackResult',
  'Service',
  'ServiceSource',
]
/** Members of `Preforker` and `Kid` that messages.md explains. */
const messagingMembers: readonly string[] = [
  'send',
  'broadcast',
  'drained',
  'on',
  'ask',
  'askAll',
  'answer',
  'store',
]
/** A sentence about how a call fails is always shown. */
const failurePattern = /^(Rejects|Throws)\b|\b[Ss]ettles like\b/

const nameOf = ({ name }: ts.NamedDeclaration) => name?.getText() ?? ''

const intro = `
# API

What programs and handler modules can import. Your editor shows the types, and
the rest of each comment.
`

const errorsIntro = `
### Errors

The command ends with the error's \`exitCode\`, shown in parentheses.

`

/** Generates the page. Throws if an export or one of its members has no doc comment. */
export function apiDoc(root: string): string {
  const sources = new SourceIndex(root)
  const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  let page = intro
  for (const [entry, { types }] of Object.entries<{ types?: string }>(exports)) {
    if (types === undefined) continue
    const path = types.replace('./dist', 'src').replace('.d.ts', '.ts')
    page += entryDoc(sources, entry.replace('.', 'preforkd'), sources.exportsOf(path))
  }
  return page
}

function entryDoc(sources: SourceIndex, entry: string, exports: readonly Export[]): string {
  // These comments may not be on the page, but must exist because editors show them.
  for (const each of exports.filter(({ node }) => ts.isInterfaceDeclaration(node))) {
    for (const member of [each.node, ...(each.node as ts.InterfaceDeclaration).members])
      docSummary(each, member)
  }
  // Other entry points only re-export these types.
  const inMainEntry = (name: string) =>
    exports.filter((each) => entry === 'preforkd' && each.name === name)
  const objects = Object.keys(sentenceCountByType).flatMap(inMainEntry)
  const errors = exports.filter(({ path }) => path === 'src/common/errors.ts')
  const values = exports.filter((each) => each.isValue && !errors.includes(each))
  const types = exports
    .filter((each) => !each.isValue && !objects.includes(each))
    .map(({ name, node, path }) =>
      withMemberNames(
        name,
        typesWithMemberNames.includes(name) ? sources.membersOf(node, path) : [],
      ),
    )
  return [
    `\n## ${entry}\n\n`,
    ...values.map((each) => wrapText(`${codeList(headsOf(each))}: ${docSummary(each)}`, '- ')),
    ...objects.map((each) => membersDoc(sources, each)),
    ...inMainEntry('PreforkerEvents').map((each) => eventsDoc(sources, each)),
    errors.length === 0 ? '' : errorsDoc(errors),
    `\n${wrapText(`Types: ${types.join(', ')}.`)}`,
  ].join('')
}

function withMemberNames(name: string, members: readonly ts.NamedDeclaration[]): string {
  return members.length === 0 ? `\`${name}\`` : `\`${name}\` (${codeList(members.map(nameOf))})`
}

/** The signatures of a function, or the name of a class. */
function headsOf(declaration: Declaration): string[] {
  if (ts.isClassDeclaration(declaration.node)) return [`class ${declaration.name}`]
  return overloadsOf(declaration).map(signatureOf)
}

/** Documents an interface and its public members. */
function membersDoc(sources: SourceIndex, declaration: Declaration): string {
  const { name, node, path } = declaration
  const members = sources.membersOf(node, path)
  const messaging = members.filter((member) => messagingMembers.includes(nameOf(member)))
  const items = members
    .filter((member) => !messaging.includes(member))
    .map(
      (member) =>
        `\`${signatureOf(member)}\`: ${docSummary(declaration, member, sentenceCountByType[name])}`,
    )
  if (messaging.length > 0)
    items.push(`${codeList(messaging.map(nameOf))}: See [messages](messages.md).`)
  return `\n### ${name}\n\n${wrapText(docSummary(declaration))}\n${markdownList(items)}`
}

function eventsDoc(sources: SourceIndex, declaration: Declaration): string {
  const items = sources.membersOf(declaration.node, declaration.path).map((event) => {
    const { elements } = (event as ts.PropertySignature).type as ts.TupleTypeNode
    const fields = elements.flatMap((payload) => sources.membersOf(payload, declaration.path))
    return wrapText(
      `${withMemberNames(nameOf(event), fields)}: ${docSummary(declaration, event)}`,
      '- ',
    )
  })
  return `\n### Events\n\nA listener gets one object, with the fields in parentheses.\n\n${items.join('')}`
}

function errorsDoc(errors: readonly Declaration[]): string {
  const items = errors.map((declared) => {
    const code = /exitCode = exitCodes\.(\w+)/.exec(declared.node.getText())?.[1]
    const number = exitCodes[code as keyof typeof exitCodes]
    return `\`${declared.name}\`${number ? ` (${number})` : ''}: ${docSummary(declared)}`
  })
  return `${errorsIntro}${markdownList(items)}`
}

/** The first sentences of a declaration's doc comment. */
function docSummary(
  { name, path, node }: Declaration,
  member: ts.Node = node,
  sentenceCount = 2,
): string {
  const doc = (member as { jsDoc?: ts.JSDoc[] }).jsDoc?.at(-1)
  const text = ts.getTextOfJSDocComment(doc?.comment)
  if (text === undefined) {
    throw new Error(`${name} in ${path} has no doc comment at ${signatureOf(member)}`)
  }
  const allSentences = text.replaceAll(/\s+/g, ' ').split(/(?<=\.) (?=[A-Z`])/)
  return allSentences
    .filter((sentence, at) => at < sentenceCount || failurePattern.test(sentence))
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
    .replaceAll(/readonly |(?<=\() |, (?=\))/g, '')
    .replace(/(\?: .*) \| undefined$/, '$1')
  if (ts.isVariableStatement(node)) return short.replace(/^const | = .*/g, '')
  return ts.isGetAccessor(node) ? short.replace('()', '') : short
}
