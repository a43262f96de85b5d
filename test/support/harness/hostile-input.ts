/** fast-check generators of what a client, an app or another user may send to our parsers. */

import fc from './fast-check.js'

/** The inputs per property. `FUZZ=1000000` searches further. */
export const fuzzRuns = Number(process.env.FUZZ ?? 1000)

/** Text that ends a line, controls a terminal, or hides what follows it. */
const hostileFragments = [
  ...['\n', '\r', '\r\n', '\0', '\b', '\x07', '\x7f', '\x85', '\u2028', '\u2029'],
  ...['\x1b', '\x1b[2J', '\x1b[1A', '\x1b[31m', '\x1b[0m', '\x1b]0;title\x07', '\x1bc', '\x9b2J'],
  ...['\u202e', '\u2066', '\ufeff', '\ud800', '\udc00', '\u{e0041}'],
  ...['"', "'", '\\', '`', '$(id)', '%s', '%j', '#', '=', '{', '}', ',', ':', ' ', '\t'],
  '\n{"level":30,"msg":"ready"}\n',
]

/** Ordinary text mixed with control characters, escape sequences, quotes and lone surrogates. */
export const hostileText = fc
  .array(fc.oneof(fc.constantFrom(...hostileFragments), fc.string({ maxLength: 8 })), {
    maxLength: 6,
  })
  .map((parts) => parts.join(''))

/** Keys that change how JavaScript converts or copies an object. */
const specialKeys = ['toString', 'valueOf', 'toJSON', '__proto__', 'constructor', 'length', 'then']

/** Numbers beyond the usual ranges, and an object that cannot be converted to a primitive. */
const extremeJson = [
  ...['1e999', '-1e999', '-0', '1e-400', '9007199254740993', '8640000000000001', '-1', '0.5'],
  '{"toString":1,"valueOf":1}',
]

/** Overflows the stack of a recursive reader. That takes milliseconds, so it is a rare input. */
const deepJson = `${'['.repeat(6000)}${']'.repeat(6000)}`

/**
 * The text of a JSON object with hostile values of every type. `keys` are the names that the parser
 * under test looks at, and appear at every depth. A key may appear twice.
 */
export function hostileJsonObject(keys: readonly string[]): fc.Arbitrary<string> {
  const key = fc.oneof(
    { weight: 8, arbitrary: fc.constantFrom(...keys) },
    { weight: 2, arbitrary: fc.constantFrom(...specialKeys) },
    { weight: 1, arbitrary: hostileText },
  )
  const scalar = fc.oneof(hostileText, fc.integer({ min: -1, max: 70 }), fc.boolean(), fc.nat())
  return fc.letrec<{ value: string; array: string; object: string }>((tie) => ({
    value: fc.oneof(
      { maxDepth: 3 },
      { weight: 600, arbitrary: scalar.map((value) => JSON.stringify(value)) },
      { weight: 100, arbitrary: fc.constantFrom('null', ...extremeJson) },
      { weight: 1, arbitrary: fc.constant(deepJson) },
      { weight: 100, arbitrary: tie('array') },
      { weight: 200, arbitrary: tie('object') },
    ),
    array: fc.array(tie('value'), { maxLength: 3 }).map((values) => `[${values.join(',')}]`),
    object: fc
      .array(fc.tuple(key, tie('value')), { maxLength: 6 })
      .map((pairs) => `{${pairs.map(([name, value]) => `${JSON.stringify(name)}:${value}`)}}`),
  })).object
}

/** Valid input with up to four ranges replaced by hostile text or by arbitrary bytes. */
export function damaged(valid: fc.Arbitrary<Buffer>): fc.Arbitrary<Buffer> {
  const insertion = fc.oneof(
    hostileText.map((text) => Buffer.from(text)),
    fc.uint8Array({ maxLength: 3 }),
  )
  const edits = fc.array(fc.tuple(fc.nat(), fc.nat(3), insertion), { maxLength: 4 })
  return fc.tuple(valid, edits).map(([original, changes]) =>
    changes.reduce((bytes, [position, removedCount, inserted]) => {
      const at = position % (bytes.length + 1)
      return Buffer.concat([bytes.subarray(0, at), inserted, bytes.subarray(at + removedCount)])
    }, original),
  )
}

/** Whether text can neither start a new line nor control a terminal. A tab is allowed. */
export function isPlainLine(text: string): boolean {
  return !/(?!\t)[\p{Cc}\p{Zl}\p{Zp}\u202a-\u202e\u2066-\u2069]/u.test(text)
}
