/** Compares the API page with the built package, as Node.js and the type checker see it. */

import { join } from 'node:path'
import { test } from 'tap'
import ts from 'typescript'
import { readText, root } from '../../docs-generator/pages.js'

const page = readText('docs/reference/api.md')
const entries = Object.entries<{ types?: string; default: string }>(
  JSON.parse(readText('package.json')).exports,
).flatMap(([path, { types, default: code }]) =>
  types === undefined
    ? []
    : { name: path.replace('.', 'preforkd'), types: join(root, types), code: join(root, code) },
)
const program = ts.createProgram(
  entries.map(({ types }) => types),
  { module: ts.ModuleKind.NodeNext, lib: ['lib.es5.d.ts'], types: [] },
)
const checker = program.getTypeChecker()

function exportsOf(file: string): ts.Symbol[] {
  const module = checker.getSymbolAtLocation(program.getSourceFile(file) as ts.SourceFile)
  return checker
    .getExportsOfModule(module as ts.Symbol)
    .map((each) => checker.getAliasedSymbol(each))
}

const isOurs = (symbol: ts.Symbol) =>
  symbol.declarations?.[0]?.getSourceFile().fileName.startsWith(join(root, 'dist'))
const isDeprecated = (symbol: ts.Symbol) =>
  symbol.getJsDocTags().some(({ name }) => name === 'deprecated')
const fieldsOf = (type: ts.Type) =>
  type
    .getProperties()
    .filter((field) => isOurs(field) && !isDeprecated(field) && /^[a-z]/.test(field.name))

function mainType(name: string): ts.Type {
  const symbol = exportsOf(join(root, 'dist/index.d.ts')).find((each) => each.name === name)
  return checker.getDeclaredTypeOfSymbol(symbol as ts.Symbol)
}

function sectionOf(level: string, heading: string): string {
  return page.split(`\n${level} ${heading}\n`)[1]?.split(`\n${level} `)[0] ?? ''
}

function itemOf(heading: string, start: string): string {
  return (
    sectionOf('###', heading)
      .split('\n- ')
      .find((item) => item.startsWith(start)) ?? ''
  )
}

test('API page: every export and overload is there, and no type is shown as a value', async (t) => {
  for (const { name, types, code } of entries) {
    const section = sectionOf('##', name)
    const valuesText = section.replace(/^### .*^### Errors/ms, '')
    const shownValues = valuesText.match(/(?<=^[-|] `(class )?)(?!class )\w+/gm) ?? []
    t.strictSame([...shownValues].sort(), Object.keys(await import(code)).sort(), name)
    for (const symbol of exportsOf(types)) {
      t.match(section, new RegExp(`(\`|class |### )${symbol.name}\\b`), `${name}: ${symbol.name}`)
      const overloads = symbol.declarations?.filter(ts.isFunctionDeclaration)
      t.equal(
        section.split(new RegExp(`\`${symbol.name}[<(]`)).length - 1,
        overloads?.length,
        'its signatures',
      )
    }
  }
})

test('API page: the server, the kid, the status and the events have all their fields', async (t) => {
  for (const name of [
    'Preforker',
    'Kid',
    'ServerStatus',
    'KidStatus',
    'ListenerStatus',
    'Counters',
  ]) {
    const fields = fieldsOf(mainType(name))
    t.ok(fields.length > 0, name)
    for (const field of fields) t.match(sectionOf('###', name), new RegExp(`\`${field.name}\\b`))
  }
  for (const event of fieldsOf(mainType('PreforkerEvents'))) {
    const payloads = checker.getTypeArguments(checker.getTypeOfSymbol(event) as ts.TypeReference)
    const shown = itemOf('Events', `\`${event.name}\``).split(':')[0]?.match(/\w+/g) ?? []
    t.strictSame(
      [...shown].sort(),
      [event, ...payloads.flatMap(fieldsOf)].map(({ name }) => name).sort(),
      event.name,
    )
  }
})

test('API page: start() and reload() say how they reject', async (t) => {
  t.match(itemOf('Preforker', '`start('), /ListenError.*KidError/s)
  t.match(itemOf('Preforker', '`reload('), /KidError.*UsageError/s)
})
