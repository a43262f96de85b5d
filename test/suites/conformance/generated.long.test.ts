/**
 * Compares HTTP behavior with plain Node.js on generated probes. `npm run suite -- conformance`
 * runs more probes and more apps.
 */

import t from 'tap'
import { checkApps } from './check-apps.js'
import { compare, type Difference } from './compare.js'
import { generateProbes } from './generate.js'
import { probeText } from './probe.js'
import { AppServer, withServers } from './servers.js'
import { shrink } from './shrink.js'

const seedSetting = process.env.SEED ?? '1'
const seed = seedSetting === 'random' ? Date.now() % 2 ** 31 : Number(seedSetting)
const probeCount = 1_000

t.test(
  `HTTP conformance: responses match plain Node.js for ${probeCount} probes from seed ${seed}`,
  (t) => checkApps(t, generateProbes(seed, probeCount)),
)

t.test('generateProbes: a seed always yields the same probe', async (t) => {
  const [first, second, third] = generateProbes(7, 3)
  t.strictSame(generateProbes(8, 2), [second, third])
  t.notSame(first?.parts, second?.parts)
})

t.test('HTTP conformance: a differing app is detected, and the probe is minimized', async (t) => {
  const text = 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nhello'
  const parts = [text.slice(0, 9), text.slice(9)].map((part) => Buffer.from(part))
  const probe = { source: 'here', name: 'a body', parts }
  await withServers([AppServer.plain('function'), AppServer.plain('early')], async (one, early) => {
    const [found] = await compare([probe], one.port, early.port)
    t.match(found, { plain: { text: / 5 bytes\n/ }, ours: { text: / 0 bytes\n/ } })
    const { probe: short } = await shrink(found as Difference, one.port, early.port)
    t.equal(short.parts.length, 1)
    t.ok(probeText(short).length < text.length - 4, probeText(short))
  })
})
