/** The offsets of a kid's scoreboard file. */

import { test } from 'tap'
import {
  partOffset,
  smallScoreboardFileSize,
} from '../../../../../src/features/monitoring/scoreboard/file-layout.js'
import { RecordLayout } from '../../../../../src/features/monitoring/scoreboard/record-layout.js'

test('RecordLayout: fields follow each other, and numbers are aligned after any text', async (t) => {
  const layout = new RecordLayout()
  t.strictSame(
    [layout.addNumbers(), layout.addNumbers(3), layout.addBytes(9), layout.addNumbers()],
    [0, 1, 32, 6],
  )
  t.equal(layout.sizeBytes, 56)
})

test('scoreboard file: the entry is first, and all parts fit into the small file', async (t) => {
  t.equal(partOffset.entry, 0)
  t.ok(partOffset.stack < smallScoreboardFileSize)
})
