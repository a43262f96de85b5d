/** Which HTTP requests continue a loop from the startup. */

import { test } from 'tap'
import { RequestLoops } from '../../../../../src/features/serving/pending-work/request-loops.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'

/**
 * `a/poll` starts a request to the origin a, `end` ends the oldest one, and a number is a pause in
 * milliseconds.
 */
// biome-ignore format: one row a line
const rows: [title: string, script: string, isLastInLoop: boolean][] = [
  ['a request that repeats the first', 'a/poll up 30000 end 1000 a/poll', true],
  ['a poll with another offset', 'a/poll/7?since=7 up end a/poll/81?since=81', true],
  ['a poll that follows a login', 'a/login up end a/poll end a/poll', true],
  ['a poll after a slow task', 'a/poll up end a/poll end 60000 a/poll', true],
  ['a poll beside a reply', 'a/poll up end a/poll end a/send a/poll', true],
  ['a reply between two polls', 'a/poll up end a/poll end a/send end a/send', false],
  ['a request that has not been repeated', 'a/login up end a/send', false],
  ['a repetition after a long gap', 'a/rates up end 1001 a/rates end a/rates', false],
  ['a route whose requests have overlapped', 'a/rates up end a/rates a/rates end end a/rates', false],
  ['a request to another origin', 'a/poll up end b/poll', false],
  ['a request after one that the startup has awaited', 'a/poll end up a/poll', false],
  ['a loop that begins later', 'up a/poll end a/poll', false],
]

for (const [title, script, isLastInLoop] of rows)
  test(`RequestLoops: ${title} is ${isLastInLoop ? 'in a' : 'no'} loop`, async (t) => {
    const [clock, loops] = [new FakeClock(t), new RequestLoops()]
    const pending: { origin: string; path: string }[] = []
    for (const word of script.split(' ')) {
      const request = { origin: word.slice(0, 1), path: word.slice(1) }
      if (word === 'up') loops.endStartup()
      else if (word === 'end') loops.onEnd(pending.shift() ?? {})
      else if (!word.includes('/')) clock.advance(Number(word))
      else {
        pending.push(request)
        loops.onStart(request)
      }
    }
    t.equal(loops.has(pending.at(-1) ?? {}), isLastInLoop)
  })
