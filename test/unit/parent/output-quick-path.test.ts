/** Properties: the shortcuts for ordinary lines of output change no byte of the log. */

import { equal } from 'node:assert/strict'
import { pino } from 'pino'
import { test } from 'tap'
import { createOutputLine } from '../../../src/parent/kids/kid-output.js'
import { escapeInvisibleCharacters, sanitizeLine } from '../../../src/parent/kids/sanitize.js'
import { createOutputLogger, outputLogLine } from '../../../src/parent/reporting/output-record.js'
import fc from '../../support/harness/fast-check.js'
import { fuzzRuns, hostileJsonObject, hostileText } from '../../support/harness/hostile-input.js'

const scottishFlag = '\u{1f3f4}\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}'
const fragment = fc.constantFrom(
  ...String.raw`\b \f \r \n \t \" \\ \/ \u0007 \u001b[31m \u202e \ud800 \u0041 u b`.split(' '),
  ...['\x07', '\x7f', '\x9b', '\u202e', '\xe9', '\u6771', '\u200d', '\u{e0067}', scottishFlag],
)
const string = fc.array(fragment, { maxLength: 2 }).map((parts) => `"a${parts.join('')}"`)
const number = fc.oneof(
  fc.constantFrom('1e999', '1e21', '-0', '1.50', '9'.repeat(40), '9'.repeat(41)),
  fc
    .tuple(fc.constantFrom('', '-'), fc.bigInt(-2n, 2n))
    .map(([sign, offset]) => `${sign}${2n ** 53n + offset}`),
)

/** Has few oddities, because any one of them selects the full path, and so hides the others. */
const sparseJson = fc
  .record({
    head: fc.constantFrom('', '"level":20,"time":1,'),
    key: fc.oneof(fc.constantFrom('"msg"', '"a"', '"__proto__"'), string),
    value: fc.oneof(string, number),
    depth: fc.constantFrom(0, 0, 1, 2, 98, 99, 100, 101),
    brackets: fc.constantFrom({ open: '[0,', close: ']' }, { open: '{"a":', close: '}' }),
  })
  .map(
    ({ head, key, value, depth, brackets: { open, close } }) =>
      `{${head}${key}:${open.repeat(depth)}${value}${close.repeat(depth)}}`,
  )

test('kid output: the quick path logs hostile JSON like the full path, byte for byte', async (t) => {
  let written = ''
  const options = { level: 'trace', base: null, timestamp: false }
  const logger = createOutputLogger(pino(options, { write: (line: string) => (written = line) }))
  const log = ([level, fields, message]: ReturnType<typeof outputLogLine>) => {
    logger[level](fields, message)
    return written
  }
  for (const json of [sparseJson, hostileJsonObject(['level', 'msg', 'time', 'kid', 'err'])]) {
    fc.assert(
      fc.property(json, fc.boolean(), (source, hasColors) => {
        const line = createOutputLine('stdout', source)
        // A color selects the full path, which strips it before parsing.
        const coloredLine = { ...line, unsanitizedText: `\x1b[0m${source}` }
        equal(
          log(outputLogLine(3, line, undefined, hasColors)),
          log(outputLogLine(3, coloredLine, undefined, hasColors)),
        )
      }),
      { numRuns: 3 * fuzzRuns },
    )
  }
  t.pass('no difference')
})

test('sanitizeLine: skipping printable ASCII misses nothing in hostile text', async (t) => {
  const check = (text: string) => equal(sanitizeLine(text, 'keep'), escapeInvisibleCharacters(text))
  for (let code = 0; code < 256; code++) check(`a${String.fromCharCode(code)}`)
  const withoutColors = hostileText.filter((text) => !text.includes('\x1b['))
  fc.assert(fc.property(withoutColors, check), { numRuns: fuzzRuns })
  t.pass('no difference')
})
