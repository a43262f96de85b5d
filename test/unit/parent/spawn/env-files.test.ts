/** Tests which env files are read, and which variables come out of them. */

import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { test } from 'tap'
import { UsageError } from '../../../../src/common/errors.js'
import { parseOptions } from '../../../../src/options/parse.js'
import { parseVariables, readEnvFiles } from '../../../../src/parent/kids/spawn/env-files.js'
import { pinRelease } from '../../../../src/parent/kids/spawn/release.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'
import fc from '../../../support/harness/fast-check.js'
import {
  damaged,
  fuzzRuns,
  hostileText,
  isPlainLine,
} from '../../../support/harness/hostile-input.js'
import { replaceProperties } from '../../../support/harness/replace.js'

test('env files: a later file wins, and only an optional file may be missing', async (t) => {
  const dir = shortTempDirectory(t)
  writeFileSync(`${dir}/a`, 'A=1\nB=1\nPREFORKD_KID=9\n')
  writeFileSync(`${dir}/b`, 'B=2\n')
  const read = (isRequired: boolean, ...names: string[]) =>
    readEnvFiles(
      names.map((name) => ({ name, isRequired })),
      dir,
      'envFile',
    )
  t.strictSame(read(false, 'a', 'missing', 'b'), {
    paths: [`${dir}/a`, `${dir}/b`],
    variables: { A: '1', B: '2', PREFORKD_KID: '9' },
  })
  t.throws(() => read(true, 'missing'), { name: 'UsageError', message: /^envFile missing / })
  t.throws(() => read(false, '.'), { name: 'UsageError', message: /^envFile \. / })
  const variablesOf = (options: object) =>
    pinRelease(parseOptions({ kid: 'kid', ...options })).envFileVariables
  t.strictSame(
    variablesOf({ envFile: `${dir}/a`, envFileIfExists: `${dir}/missing` }),
    { A: '1', B: '1' },
    "a release omits preforkd's own variables",
  )
  t.throws(() => variablesOf({ envFile: `${dir}/missing` }), { name: 'UsageError' })
})

// biome-ignore format: a table
const syntaxCases: [text: string, variables: object, warning?: RegExp][] = [
  ['A= \nB=1', { A: '', B: '1' }],
  ['A=1\n=====\n== Database ==\n-----\nB=2', { A: '1', B: '2' }],
  ['A=test\n  # B=1\n  \n export A = live ', { A: 'live' }],
  ['A=a b\t# note\nB= # note\nC="#"# "note"', { A: 'a b', B: '', C: '#' }],
  ['A="1\\n2\\r"\nB=\'1\\n2\'\nC=` "\' `', { A: '1\n2\\r', B: '1\\n2', C: ' "\' ' }, /^\.env, line 1: \\r stays/],
  ['A="{"a":"\\r"}"', { A: '{"a":"\\r"}' }, /^\.env, line 1: \\r stays/],
  ['A=\'C:\\repo\'\nB=C:\\repo', { A: 'C:\\repo', B: 'C:\\repo' }],
  ['A=\n";"', { A: '' }, /^\.env, line 2: ignored/],
  ['A=\n"YQ=="', { A: '', '"YQ': '="' }, /^\.env, line 2: the name starts with a quote/],
  ['A="1\r\n# 2\r\nB=3"\r\n', { A: '1\n# 2\nB=3' }],
  ['A="{"a":1}"\nB="a\\"b"\nC="C:\\"\nD="d"', { A: '{"a":1}', B: 'a\\"b', C: 'C:\\', D: 'd' }],
  ['A: a=1\ndb:host=b==\nexport=c', { A: 'a=1', 'db:host': 'b==', export: 'c' }],
  ['FROM="Shop" <a@b>', { FROM: '"Shop" <a@b>' }, /^\.env, line 1: the quotes do not enclose/],
  ['export A="a#b";', { A: 'a#b' }, /^\.env, line 1: the text after the closing quote/],
  ['A="1\n2", # note\nB=1', { A: '1\n2', B: '1' }, /^\.env, line 1: the text after the closing quote/],
  ['A="a" // or "b"', { A: 'a' }, /^\.env, line 1: the text after the closing quote/],
  ['TO="A", b@c', { TO: '"A", b@c' }, /^\.env, line 1: the quotes do not enclose/],
  ['A="open\nB="b"', { A: '"open', B: 'b' }, /^\.env, line 1: the quotes do not enclose/],
  ['\nA=pass#word', { A: 'pass' }, /^\.env, line 2: the value ends at #/],
  ['A=#fff', { A: '' }, /^\.env, line 1: the value ends at #/],
  ['A="1\n2"\nstray\nB=1', { A: '1\n2', B: '1' }, /^\.env, line 3: ignored/],
  ['set A=1', { 'set A': '1' }, /^\.env, line 1: the name contains a space/],
  ['C=caf\ufffd', { C: 'caf\ufffd' }, /^\.env has invalid characters in "C": save the file as/],
]

test('env files: each value arrives whole, or a warning names its line', async (t) => {
  for (const [text, expected, warning] of syntaxCases) {
    const warnings: string[] = []
    const variables = parseVariables(Buffer.from(text), '.env', (each) => warnings.push(each))
    t.strictSame(variables, expected, JSON.stringify(text))
    t.equal(warnings.length, warning === undefined ? 0 : 1)
    if (warning !== undefined) t.match(warnings[0], warning)
  }
})

test('env files: no line hides an assignment that follows it', async (t) => {
  const line = fc.string({ unit: fc.constantFrom(...'A=: \t#"\'`\\', 'export ') })
  const property = fc.property(fc.array(line), (lines) => {
    const bytes = Buffer.from([...lines, 'LAST=1'].join('\n'))
    return parseVariables(bytes, '.env', () => {}).LAST === '1'
  })
  t.doesNotThrow(() => fc.assert(property))
})

test('env files: a variable with a NUL character or over 128 KiB gets an error that names it', async (t) => {
  const parse = (...parts: (string | Buffer)[]) =>
    parseVariables(Buffer.concat(parts.map((part) => Buffer.from(part))), '.env')
  const message = '.env has a NUL character in "TOKEN": save the whole file as UTF-8'
  t.throws(() => parse('TOKEN=secret\0\n'), { name: 'UsageError', message })
  const utf16 = Buffer.from('TOKEN=secret\r\n', 'utf16le')
  const encodingError = /^\.env has a NUL character in .*: save the whole file as UTF-8$/
  t.throws(() => parse(utf16), encodingError, 'UTF-16 LE without a byte order mark')
  t.throws(() => parse(Buffer.from(utf16).swap16()), encodingError, 'UTF-16 BE without one')
  t.throws(() => parse('AB=1\n', utf16), encodingError, 'UTF-16 that was appended to UTF-8')
  t.throws(() => parse('AB=1\nsecret/key\0=\n'), /in a variable without a valid name:/)
  const longest = 'x'.repeat(131_068)
  t.throws(() => parse(`A=${longest}x`), /^\.env has more than 128 KiB in "A",/)
  const env = { ':A': parse(`A=${longest}`).A }
  t.equal(spawnSync('/bin/sh', ['-c', ':'], { env }).status, 0, 'the longest value can be passed')
})

test('env files: hostile bytes give usable variables, or a plain message without a value', async (t) => {
  const messages: string[] = []
  replaceProperties(t, process, { emitWarning: (text: string) => messages.push(text) })
  const line = fc
    .tuple(
      fc.constantFrom('A=', 'export B=', ' C = ', '__proto__=', '# D='),
      fc.constantFrom('', '"', "'", '`'),
      hostileText,
      fc.constantFrom('\n', '\r\n', ' # note\n', ''),
    )
    .map(([start, quote, text, end]) => `${start}${quote}s3cr3t/${text}${quote}${end}`)
  const file = fc
    .tuple(fc.array(line, { maxLength: 4 }), fc.constantFrom('utf8', 'utf16le'), fc.boolean())
    .map(([lines, encoding, hasBom]) =>
      Buffer.from((hasBom ? '\ufeff' : '') + lines.join(''), encoding),
    )
  let parsedCount = 0
  const property = fc.property(damaged(file), (bytes) => {
    messages.length = 0
    let variables: Record<string, string> = {}
    try {
      variables = parseVariables(bytes, '.env')
      parsedCount++
    } catch (error) {
      if (!(error instanceof UsageError)) throw error
      messages.push(error.message)
    }
    return (
      messages.every((message) => isPlainLine(message) && !message.includes('s3cr3t/')) &&
      Object.entries(variables).every(
        ([name, value]) => /^[^=\0]+$/.test(name) && !value.includes('\0'),
      )
    )
  })
  fc.assert(property, { numRuns: fuzzRuns })
  t.ok(parsedCount > fuzzRuns / 10, `${parsedCount} files were accepted`)
})

test('env files: an empty pipe is refused, unless it has delivered variables before', async (t) => {
  const pipe = `${shortTempDirectory(t)}/pipe`
  spawnSync('mkfifo', [pipe])
  const read = (name: string) =>
    readEnvFiles([{ name, isRequired: true }], '/', 'envFile').variables
  const readFromWriter = async (text: string) => {
    const writer = spawn('sh', ['-c', 'printf %s "$0" >"$1"', text, pipe], { stdio: 'ignore' })
    try {
      return read(pipe)
    } finally {
      await once(writer, 'exit')
    }
  }
  await t.rejects(readFromWriter(''), { name: 'UsageError', message: /is a pipe that is empty/ })
  t.strictSame(await readFromWriter('A=1'), { A: '1' })
  t.strictSame(await readFromWriter(''), { A: '1' })
  t.strictSame(await readFromWriter('A=2'), { A: '2' })
  t.strictSame(read('/dev/null'), {})
})
