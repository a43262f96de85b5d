/**
 * Compares HTTP behavior with plain Node.js on generated probes. `npm run conformance` runs more
 * probes and more apps.
 */

import t from 'tap'
import { checkApps } from './check-apps.js'
import { compare, type Difference } from './compare.js'
import { generate } from './generate.js'
import { textOf } from './probe.js'
import { Served, withBoth } from './servers.js'
import { shrink } from './shrink.js'

const wanted = process.env.SEED ?? '1'
const seed = wanted === 'random' ? Date.now() % 2 ** 31 : Number(wanted)
const count = 1_000

t.test(
  `HTTP conformance: responses match plain Node.js for ${count} probes from seed ${seed}`,
  (t) => checkApps(t, generate(seed, count)),
)

t.test('generateProbes: a seed always yields the same probe', async (t) => {
  const [first, second, third] = generate(7, 3)
  t.strictSame(generate(8, 2), [second, third])
  t.notSame(first?.parts, second?.parts)
})

t.test('HTTP conformance: a differing app is detected, and the probe is minimized', async (t) => {
  const text = 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nhello'
  const parts = [text.slice(0, 9), text.slice(9)].map((part) => Buffer.from(part))
  const probe = { source: 'here', name: 'a body', parts }
  await withBoth([Served.plain('function'), Served.plain('early')], async (one, early) => {
    const [found] = await compare([probe], one.port, early.port)
    t.match(found, { plain: { text: / 5 bytes\n/ }, ours: { text: / 0 bytes\n/ } })
    const { probe: short } = await shrink(found as Difference, one.port, early.port)
    t.equal(short.parts.length, 1)
    t.ok(textOf(short).length < text.length - 4, textOf(short))
  })
})
