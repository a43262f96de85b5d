/** The loaded-file lines: whatever a kid sends is parsed as a path or ignored. */

import { join } from 'node:path'
import { test } from 'tap'
import {
  fileVersion,
  formatLoadedFile,
  parseLoadedFile,
} from '../../../../../src/features/operations/watch/loaded-files.js'

test('loaded files: a line round-trips for any path', async (t) => {
  for (const path of ['/a/b.js', '/a b/%41\n\u{1f600}?x#y.js']) {
    for (const version of ['17.5-3', '', undefined]) {
      const line = formatLoadedFile({ path, version })
      t.match(line, /^[!-~]+( [\d.-]*)?\n$/)
      t.strictSame(parseLoadedFile(line.slice(0, -1)), { path, version })
    }
  }
})

test('loaded files: a line that names no file is ignored', async (t) => {
  for (const line of [
    '',
    '/a.js 1',
    'node:fs 1',
    'file://elsewhere/a.js',
    'file:///a%00b',
    'file:///a%2Fb',
  ]) {
    t.equal(parseLoadedFile(line), undefined, line)
  }
})

test('fileVersion: differs between files, and is empty for a missing one', async (t) => {
  const directory = t.testdir({ a: 'a', b: 'bb' })
  t.not(fileVersion(join(directory, 'a')), fileVersion(join(directory, 'b')))
  t.equal(fileVersion(join(directory, 'none')), '')
  t.equal(fileVersion(join(directory, 'a\0')), undefined, 'an invalid path')
})
