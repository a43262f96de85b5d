/** Whether a pool fits within the descriptor limit. */

import { readFileSync } from 'node:fs'
import { test } from 'tap'
import {
  descriptorLimit,
  descriptorsWarning,
} from '../../src/system/processes/descriptor-limits.js'

const demand = { maxKids: 16, slots: 1, listen: ['one'] }

test('descriptorsWarning: none if the pool fits', async (t) => {
  t.equal(descriptorsWarning(demand, 1024), undefined)
  t.equal(descriptorsWarning(demand, 137), undefined, '40, one for the listener, 96 for the kids')
  t.equal(descriptorsWarning({ ...demand, maxKids: 65_535 }, Number.POSITIVE_INFINITY), undefined)
})

test('descriptorsWarning: names the option that exceeds the limit, and a remedy', async (t) => {
  t.equal(
    descriptorsWarning(demand, 136),
    'maxKids (16) needs 137 descriptors in the parent, 6 for each kid, but the limit is 136: raise it (ulimit -n, or LimitNOFILE= in systemd) or lower maxKids',
  )
  t.match(descriptorsWarning({ ...demand, listen: ['one', 'two'] }, 137), /needs 138 descriptors/)
  t.match(descriptorsWarning({ ...demand, messages: 'on' }, 168), /needs 169 .*, 8 for each kid/)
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
