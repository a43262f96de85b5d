/** Whether a pool fits under the limit of descriptors. */

import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { descriptorLimit, descriptorsWarning } from '../../src/system/processes/limits.js'

const demand = { maxKids: 16, slots: 1, listen: ['one'] }

test('a pool that fits is no warning', async (t) => {
  t.equal(descriptorsWarning(demand, 1024), undefined)
  t.equal(descriptorsWarning(demand, 137), undefined, '40, one for the listener, 96 for the kids')
  t.equal(descriptorsWarning({ ...demand, maxKids: 65_535 }, Number.POSITIVE_INFINITY), undefined)
})

test('kids, listeners and slots beyond the limit are, with what to do', async (t) => {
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

test('the limit is that of this process, which Node.js has raised to the hard one', async (t) => {
  t.ok(descriptorLimit() > 100)
  if (process.platform !== 'linux') return
  const limits = readFileSync('/proc/self/limits', 'latin1')
  const [, soft, hard] = /^Max open files +(\w+) +(\w+)/m.exec(limits) ?? []
  t.equal(soft, hard)
  t.equal(descriptorLimit(), Number(soft))
})
