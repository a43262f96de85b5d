/** What an heir believes of its inheritance; upgrades as a whole are in test/cli. */

import { fstatSync } from 'node:fs'
import t from 'tap'
import { UsageError } from '../../../src/errors.js'
import { Handover } from '../../../src/features/service/system/handover.js'
import { descriptorsOf } from '../../harness/processes.js'

const refused = new UsageError('PREFORKD_BEQUEST is set, but not by preforkd: unset it')

t.test('a variable that speaks of other descriptors is refused, and touches none', async (t) => {
  const inode = (fd: number) => {
    try {
      return String(fstatSync(fd).ino)
    } catch {
      return 'none'
    }
  }
  const before = descriptorsOf()
  for (const value of [
    '',
    '1',
    'null',
    '[]',
    '[1]',
    '{}',
    '{"inodes":[],"left":[]}',
    JSON.stringify({ inodes: ['1', '2'], left: [{ key: 'a', fd: 0 }] }),
    JSON.stringify({ inodes: [inode(3)], left: [{ key: 'a', fd: 0 }] }),
    JSON.stringify({ inodes: ['none', 'none'], left: [{ key: 'a', fd: 0 }] }),
  ]) {
    const env = { PREFORKD_BEQUEST: value }
    t.throws(() => Handover.take(env), refused, value)
    t.strictSame(env, {}, 'kids do not get it')
  }
  t.strictSame(descriptorsOf(), before)
})

t.test('without the variable there is no inheritance', async (t) => {
  t.equal(Handover.take({}), undefined)
})
