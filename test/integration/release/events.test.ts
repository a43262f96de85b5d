/** The quick part of frozen.long.test.ts, so that `npm test` notices a changed event. */

import { test } from 'tap'
import { findMissing, readFrozenLines } from './frozen/list.js'
import { listEvents } from './surface/events.js'

test('frozen events: events and hooks still carry the fields in frozen.txt', async (t) => {
  const frozenLines = readFrozenLines().filter((line) => /^(event|hook) (?!slowStart)/.test(line))
  t.ok(frozenLines.length > 90, `${frozenLines.length} lines are frozen`)
  t.same([...findMissing(frozenLines, await listEvents(t)).values()], [])
})
