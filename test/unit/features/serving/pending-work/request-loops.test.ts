/** Which HTTP requests continue a loop from the startup. */

import { test } from 'tap'
import { RequestLoops } from '../../../../../src/features/serving/pending-work/request-loops.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'

/** `+a` starts a request to the origin a, `-a` ends its oldest one, and a number is a pause in ms. */
const rows: [title: string, script: string, isLastInLoop: boolean][] = [
  ['the first request', '+a up', true],
  ['each request that follows at once', '+a up -a +a 30000 -a 1000 +a', true],
  ['a request after a longer gap', '+a up -a 1001 +a', false],
  ['the requests after such a gap', '+a up -a 1001 +a -a +a', false],
  ['a request beside the loop', '+a up +a', false],
  ['a request to another origin', '+a up -a +b', false],
  ['a request after one that the startup has awaited', '+a -a up +a', false],
  ['a loop that begins later', 'up +a -a +a', false],
]

for (const [title, script, isLastInLoop] of rows)
  test(`RequestLoops: ${title} is ${isLastInLoop ? 'in a' : 'no'} loop`, async (t) => {
    const [clock, loops] = [new FakeClock(t), new RequestLoops()]
    const pending: { origin: string }[] = []
    for (const word of script.split(' ')) {
      const origin = word.slice(1)
      if (word === 'up') loops.endStartup()
      else if (word.startsWith('+')) loops.onStart(pending[pending.push({ origin }) - 1] ?? {})
      else if (word.startsWith('-')) loops.onEnd(pending.shift() ?? {})
      else clock.advance(Number(word))
    }
    t.equal(loops.has(pending.at(-1) ?? {}), isLastInLoop)
  })
