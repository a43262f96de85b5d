/** The registry of options: rows name what there is, are read by whom they say, and editors show them. */

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import ts from 'typescript'
import { parseOptions } from '../../src/options/parse.js'
import {
  defaultText,
  isOption,
  type OptionName,
  optionNames,
  rowOf,
  textNames,
  unchangeable,
} from '../../src/options/registry.js'
import type { Reader } from '../../src/options/row.js'
import { isWhole } from './left-out.js'

const root = fileURLToPath(new URL('../..', import.meta.url))

/** Where the readers of options are. */
const rooms: Readonly<Record<Reader, readonly string[]>> = {
  parent: ['parent', 'system', 'features'],
  core: ['core'],
  kid: ['kid', 'features'],
  command: ['features/service', 'features/watch', 'cli'],
}

/** Options that are read by another name: in `serves`, in the size of the pool, as an event, or by what follows from them. */
const readAs: Partial<Record<OptionName, string>> = {
  ...{ handler: 'serves', program: 'serves', kid: 'serves', server: 'serves', protocol: 'serves' },
  ...{ app: 'serves', appArgs: 'serves' },
  kids: 'leastKids',
  ...Object.fromEntries(
    optionNames.filter((name) => /^on[A-Z]/.test(name)).map((n) => [n, 'hooks']),
  ),
}

/** The code of some folders, without comments and texts. */
function codeOf(folders: readonly string[]): string {
  const files = folders.flatMap((folder) =>
    readdirSync(join(root, 'src', folder), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.ts'))
      .map((name) => readFileSync(join(root, 'src', folder, name), 'utf8')),
  )
  return files.join('\n').replaceAll(/\/\*[\s\S]*?\*\/|^ *\/\/.*$|'[^'\n]*'/gm, '')
}

// Some options of the kernel are read by features alone.
t.test('each option is read by whom its row says', { skip: !isWhole }, async (t) => {
  for (const [reader, folders] of Object.entries(rooms)) {
    const code = codeOf(folders)
    for (const name of optionNames) {
      if (!rowOf(name).readers.some((each) => each === reader)) continue
      t.match(code, new RegExp(`\\b${readAs[name] ?? name}\\b`), `${reader} reads ${name}`)
    }
  }
  for (const name of optionNames) t.ok(rowOf(name).readers.length > 0, `${name} is read`)
})

t.test('options that a row names exist', { skip: !isWhole }, async (t) => {
  for (const name of optionNames) {
    const { excludes = [], excludedBy = [], needs, shorterThan } = rowOf(name)
    const others = [
      ...[...excludes, ...excludedBy].flatMap(({ options }) => options),
      ...Object.keys(needs?.options ?? {}),
      ...(shorterThan === undefined ? [] : [shorterThan.option]),
    ]
    for (const other of others) t.ok(isOption(other) && other !== name, `${name} names ${other}`)
  }
})

t.test('each default is good, and each meaning a sentence', async (t) => {
  for (const name of optionNames) {
    const { kind, default: standard, plainDefault, meaning } = rowOf(name)
    t.match(meaning, /^[A-Z][^\n]*\.$/, name)
    for (const given of [standard, plainDefault]) {
      if (given !== undefined) t.doesNotThrow(() => kind.read(given, name), name)
    }
  }
})

t.test('editors show the meaning and the default of each option', async (t) => {
  const file = join(root, 'dist/index.d.ts')
  const program = ts.createProgram([file], {
    module: ts.ModuleKind.NodeNext,
    skipLibCheck: true,
    strict: true,
  })
  const checker = program.getTypeChecker()
  const exported = checker.getExportsOfModule(
    checker.getSymbolAtLocation(program.getSourceFile(file) as ts.SourceFile) as ts.Symbol,
  )
  const options = exported.find(({ name }) => name === 'PreforkerOptions') as ts.Symbol
  const type = checker.getDeclaredTypeOfSymbol(checker.getAliasedSymbol(options))
  const shown = new Map(type.getProperties().map((each) => [each.name, each]))
  t.strictSame([...shown.keys()].sort(), [...optionNames].sort())
  for (const name of optionNames) {
    const symbol = shown.get(name)
    const text = ts.displayPartsToString(symbol?.getDocumentationComment(checker))
    t.equal(text, rowOf(name).meaning, name)
    if (!textNames.includes(name)) continue
    const tag = symbol?.getJsDocTags(checker).find((each) => each.name === 'default')
    t.equal(ts.displayPartsToString(tag?.text), defaultText(name), `${name} by default`)
  }
})

t.test('what a reload cannot change is found, with both values', async (t) => {
  const before = parseOptions({ handler: 'h.js' })
  const after = parseOptions({ handler: 'i.js', scheduling: 'normal', name: 'n', slots: 2 })
  t.strictSame(unchangeable('restart', before, after), [
    { name: 'scheduling', from: 'batch', to: 'normal' },
  ])
  t.strictSame(unchangeable('upgrade', before, after), [
    { name: 'name', from: '"none"', to: '"n"' },
  ])
})

t.test('a path is written in quotes, and a word that stands for none is not', async (t) => {
  for (const name of optionNames) {
    const { kind, makes } = rowOf(name)
    if (makes !== 'file') continue
    const written = (given: string) => kind.write(kind.read(given, name) as NonNullable<unknown>)
    t.equal(written('/a b'), '"/a b"', name)
    if (kind.words?.includes('-')) t.equal(written('-'), '-', name)
  }
})
