/** Whether a pool fits within the descriptor limit. */

import { readFileSync } from 'node:fs'
import { test } from 'tap'
import {
  assertEnoughDescriptors,
  descriptorLimit,
  descriptorsWarning,
  maxConnectionsPerKid,
  maxParkedPerKid,
} from '../../../src/system/processes/descriptor-limits.js'
import { replaceProperties } from '../../support/harness/replace.js'

const demand = { maxKids: 16, slots: 1, listen: ['one'] }

test('descriptorsWarning: none if the pool fits', async (t) => {
  t.equal(descriptorsWarning(demand, 1024), undefined)
  t.equal(descriptorsWarning(demand, 153), undefined, '40, one for the listener, 112 for the kids')
  t.equal(descriptorsWarning({ ...demand, maxKids: 65_535 }, Number.POSITIVE_INFINITY), undefined)
})

test('descriptorsWarning: names the option that exceeds the limit, and a remedy', async (t) => {
  t.equal(
    descriptorsWarning(demand, 152),
    'maxKids (16) needs 153 descriptors in the parent, 7 for each kid, but the limit is 152: raise it (ulimit -n, or LimitNOFILE= in systemd) or lower maxKids',
  )
  t.match(descriptorsWarning({ ...demand, listen: ['one', 'two'] }, 153), /needs 154 descriptors/)
  t.match(descriptorsWarning({ ...demand, messages: 'on' }, 184), /needs 185 .*, 9 for each kid/)
  t.equal(
    descriptorsWarning({ ...demand, slots: 1000 }, 1024),
    'slots (1000) needs 1033 descriptors in each kid, but the limit is 1024: raise it (ulimit -n, or LimitNOFILE= in systemd) or lower slots',
  )
})

test("descriptorLimit: is this process's soft limit, which Node.js raised to the hard one", async (t) => {
  t.ok(descriptorLimit() > 100)
  if (process.platform !== 'linux') return
  const limits = readFileSync('/proc/self/limits', 'latin1')
  const [, soft, hard] = /^Max open files +(\w+) +(\w+)/m.exec(limits) ?? []
  t.equal(soft, hard)
  t.equal(descriptorLimit(), Number(soft))
})

test('descriptorsWarning: counts the pipe of the access log, and allows an exact fit', async (t) => {
  t.match(descriptorsWarning({ ...demand, accessLog: '-' }, 153), /, 8 for each kid/)
  t.equal(descriptorsWarning({ ...demand, slots: 1000 }, 1033), undefined)
})

test("maxConnectionsPerKid: leaves a quarter of a kid's descriptors to its app", async (t) => {
  t.equal(maxConnectionsPerKid(2, 1024), 768 - 32 - 2)
  t.equal(maxConnectionsPerKid(2, 40), 1, 'a kid can always take one')
})

test('maxParkedPerKid: is maxParked, limited by the descriptors that the slots leave, but at least 1', async (t) => {
  const kid = { slots: 100, listeners: 2 }
  t.equal(maxParkedPerKid(500, kid, 1024), 500)
  t.equal(maxParkedPerKid(10_000, kid, 1024), 634)
  t.equal(maxParkedPerKid(10_000, kid, 128), 1)
})

test('assertEnoughDescriptors: a server needs 38 descriptors, and ctl 21', async (t) => {
  t.doesNotThrow(() => assertEnoughDescriptors('server'))
  // The module binds the addon's function when it is loaded, so this needs another copy.
  const modules = new URL('../../../.tap/src/system/', import.meta.url).href
  let limit = 0
  replaceProperties(t, (await import(`${modules}binding.js`)).binding, {
    descriptorLimit: () => limit,
  })
  const copy = await import(`${modules}processes/descriptor-limits.js`)
  for (const [purpose, name, needed] of [
    ['server', 'a server', 38],
    ['ctl', 'preforkd ctl', 21],
  ] as const) {
    limit = needed
    t.doesNotThrow(() => copy.assertEnoughDescriptors(purpose))
    limit--
    t.throws(() => copy.assertEnoughDescriptors(purpose), {
      message: `starting ${name} failed with EMFILE (this process may open only ${limit} files, but needs at least ${needed};`,
    })
  }
})
