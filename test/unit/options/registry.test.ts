/** Tests the option registry: rows refer to real options, and list their real readers. */

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import type { OptionConsumer } from '../../../src/options/option-definition.js'
import { parseOptions } from '../../../src/options/parse.js'
import {
  canUpgradeApply,
  findRestartOptions,
  findUnreloadableChanges,
  getOptionDefinition,
  isOption,
  keepRestartOptions,
  type OptionName,
  optionNames,
} from '../../../src/options/registry.js'
import { hasAllFeatures } from './missing-features.js'

const root = fileURLToPath(new URL('../../..', import.meta.url))

/** The source folders of each reader. */
const readerFolders: Readonly<Record<OptionConsumer, readonly string[]>> = {
  parent: ['parent', 'system', 'features'],
  core: ['core'],
  kid: ['kid', 'features'],
  command: ['features/operations/service', 'features/operations/watch', 'cli'],
}

/** Options that are read under another name: through `serves`, the pool size or `hooks`. */
const readAs: Partial<Record<OptionName, string>> = {
  handler: 'serves',
  program: 'serves',
  kid: 'serves',
  server: 'serves',
  protocol: 'serves',
  app: 'serves',
  appArgs: 'serves',
  kids: 'minKids',
  ...Object.fromEntries(
    optionNames.filter((name) => /^on[A-Z]/.test(name)).map((n) => [n, 'hooks']),
  ),
}

/** The source code of some folders, without comments and string literals. */
function readSource(folders: readonly string[]): string {
  const files = folders.flatMap((folder) =>
    readdirSync(join(root, 'src', folder), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.ts'))
      .map((name) => readFileSync(join(root, 'src', folder, name), 'utf8')),
  )
  return files.join('\n').replaceAll(/\/\*[\s\S]*?\*\/|^ *\/\/.*$|'[^'\n]*'/gm, '')
}

// Some options of the base server are read only by features.
t.test(
  'option registry: each option is read in the source folders that its entry lists',
  { skip: !hasAllFeatures },
  async (t) => {
    for (const [reader, folders] of Object.entries(readerFolders)) {
      const code = readSource(folders)
      for (const name of optionNames) {
        if (!getOptionDefinition(name).consumers.some((each) => each === reader)) continue
        t.match(code, new RegExp(`\\b${readAs[name] ?? name}\\b`), `${reader} reads ${name}`)
      }
    }
    for (const name of optionNames)
      t.ok(getOptionDefinition(name).consumers.length > 0, `${name} is read`)
  },
)

t.test(
  "option registry: every option that another option's entry refers to exists",
  { skip: !hasAllFeatures },
  async (t) => {
    for (const name of optionNames) {
      const {
        excludes = [],
        excludedBy = [],
        requiredOptions,
        shorterThan,
      } = getOptionDefinition(name)
      const relatedOptions = [
        ...[...excludes, ...excludedBy].flatMap(({ options }) => options),
        ...Object.keys(requiredOptions?.options ?? {}),
        ...(shorterThan === undefined ? [] : [shorterThan.option]),
      ]
      for (const relatedOption of relatedOptions)
        t.ok(isOption(relatedOption) && relatedOption !== name, `${name} names ${relatedOption}`)
    }
  },
)

t.test('option registry: each default is valid, and each help text is a sentence', async (t) => {
  for (const name of optionNames) {
    const { kind, default: defaultValue, plainTcpDefault, description } = getOptionDefinition(name)
    t.match(description, /^[A-Z][^\n]*\.$/, name)
    for (const value of [defaultValue, plainTcpDefault]) {
      if (value !== undefined) t.doesNotThrow(() => kind.parse(value, name), name)
    }
  }
})

t.test(
  'option registry: finds the changes that a reload cannot apply, with both values',
  async (t) => {
    const before = parseOptions({ handler: 'h.js' })
    const after = parseOptions({ handler: 'i.js', scheduling: 'normal', name: 'n', slots: 2 })
    t.strictSame(findUnreloadableChanges('restart', before, after), [
      { name: 'scheduling', from: 'batch', to: 'normal' },
    ])
    t.strictSame(findUnreloadableChanges('upgrade', before, after), [
      { name: 'name', from: '"none"', to: '"n"' },
    ])
  },
)

t.test("option registry: a socket's mode, owner and name need a restart", async (t) => {
  for (const [name, from, to, needsRestart] of [
    ['listen', 'unix:/a?mode=0666', 'unix:/a?mode=0660', true],
    ['listen', 'unix:/a', 'unix:/a?user=me', true],
    ['listen', 'unix:/a?group=a', 'unix:/a?group=b', true],
    ['listen', 'web=8000', 'api=8000', true],
    ['status', 'unix:/a', 'unix:/a?mode=0600', true],
    ['agent', 'unix:/a', 'unix:/a?mode=0600', true],
    ['status', 'unix:/a', 'unix:/b?mode=0600', true],
    ['listen', 'unix:/a?mode=660&user=me', 'unix:/a?user=me&mode=0660', false],
    ['listen', ':8000', '*:8000', false],
    // A reload refuses another address instead.
    ['listen', 'web=8000', 'api=8001', false],
  ] as const) {
    const before = parseOptions({ handler: 'h.js', [name]: from })
    const after = parseOptions({ handler: 'h.js', [name]: to })
    t.strictSame(findRestartOptions(before, after), needsRestart ? [name] : [], `${from} to ${to}`)
    t.strictSame(keepRestartOptions(before, after)[name], (needsRestart ? before : after)[name])
  }
})

t.test('canUpgradeApply: false for what a new parent inherits or cannot bind', async (t) => {
  for (const [name, from, to, expected] of [
    ['name', 'a', 'b', true],
    ['logFile', 'a', 'b', true],
    ['listen', '8000', '8001', true],
    ['listen', ':8000', [':8000', ':8001'], true],
    ['status', undefined, '9000', true],
    ['backlog', 1, 2, false],
    ['scheduling', 'batch', 'normal', false],
    ['listen', '0.0.0.0:8000', '127.0.0.1:8000', false],
    ['listen', 'unix:/a?mode=0666', 'unix:/a?mode=0660', false],
    ['status', '9000', ':9000', false],
    ['agent', 'unix:/a', 'unix:/a?mode=0600', false],
  ] as const) {
    const parse = (value: unknown) => parseOptions({ handler: 'h.js', [name]: value })
    t.equal(canUpgradeApply(parse(from), parse(to)), expected, `${name}: ${from} to ${to}`)
  }
})

t.test('option registry: a path is formatted in quotes, and a keyword is not', async (t) => {
  for (const name of optionNames) {
    const { kind, createsAtPath } = getOptionDefinition(name)
    if (createsAtPath !== 'file') continue
    const format = (value: string) => kind.format(kind.parse(value, name) as NonNullable<unknown>)
    t.equal(format('/a b'), '"/a b"', name)
    if (kind.pathKeywords?.includes('-')) t.equal(format('-'), '-', name)
  }
})
