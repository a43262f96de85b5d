/** Tests the escaping of text from kids and clients. */

import { test } from 'tap'
import { escapeInvisibleCharacters, sanitizeLine } from '../../../src/parent/kids/sanitize.js'

const scottishFlag = '\u{1f3f4}\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}'

test('sanitizing: escapes invisible characters, and keeps or strips colors', async (t) => {
  const line = `a\x07\x9b\u202e ${scottishFlag}\t\x1b[1mb\x1b[0m c`
  const start = `a\\x07\\x9b\\u{202e} ${scottishFlag}\t`
  t.equal(escapeInvisibleCharacters(line), `${start}\\x1b[1mb\\x1b[0m c`)
  t.equal(sanitizeLine(line, 'keep'), `${start}\x1b[1mb\x1b[0m c`)
  t.equal(sanitizeLine(line, 'strip'), `${start}b c`)
})

test('sanitizeLine: truncates after 16,384 escapes, without affecting the next line', async (t) => {
  const escapes = '\\x00'.repeat(16_384)
  t.ok(sanitizeLine('\0'.repeat(16_384), 'strip') === escapes)
  t.ok(sanitizeLine(`${'\0'.repeat(16_385)}€`, 'strip') === `${escapes} (truncated: 4 more bytes)`)
  t.equal(sanitizeLine('\x07', 'strip'), '\\x07')
})
