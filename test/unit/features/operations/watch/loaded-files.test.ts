/** The version by which `--watch` notices that a loaded file has changed. */

import { join } from 'node:path'
import { test } from 'tap'
import { fileVersion } from '../../../../../src/features/operations/watch/loaded-files.js'

test('fileVersion: differs between files, and is empty for a missing one', async (t) => {
  const directory = t.testdir({ a: 'a', b: 'bb' })
  t.not(fileVersion(join(directory, 'a')), fileVersion(join(directory, 'b')))
  t.equal(fileVersion(join(directory, 'none')), '')
  t.equal(fileVersion(join(directory, 'a\0')), undefined, 'an invalid path')
})
