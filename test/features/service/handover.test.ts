/** How a new parent validates its handover. Complete upgrades are tested in test/cli. */

import { fstatSync } from 'node:fs'
import t from 'tap'
import { UsageError } from '../../../src/common/errors.js'
import { Handover } from '../../../src/features/service/system/handover.js'
import {
  decodeHandover,
  encodeHandover,
  handoverVariable,
} from '../../../src/features/service/system/handover-format.js'
import { listOpenFds } from '../../harness/processes.js'

const forgedError = new UsageError('PREFORKD_BEQUEST is set, but not by preforkd: unset it')

t.test(
  'Handover.take: rejects a variable that lists other descriptors, and touches none',
  async (t) => {
    const inodeOf = (fd: number) => {
      try {
        return String(fstatSync(fd).ino)
      } catch {
        return 'none'
      }
    }
    const before = listOpenFds()
    for (const value of [
      '',
      '1',
      'null',
      '[]',
      '[1]',
      '{}',
      '{"inodes":[],"left":[]}',
      JSON.stringify({ inodes: ['1', '2'], left: [{ key: 'a', fd: 0 }] }),
      JSON.stringify({ inodes: [inodeOf(3)], left: [{ key: 'a', fd: 0 }] }),
      JSON.stringify({ inodes: ['none', 'none'], left: [{ key: 'a', fd: 0 }] }),
    ]) {
      const env = { PREFORKD_BEQUEST: value }
      t.throws(() => Handover.take(env), forgedError, value)
      t.strictSame(env, {}, 'the variable is deleted, so that kids do not inherit it')
    }
    t.strictSame(listOpenFds(), before)
  },
)

t.test('Handover.take: returns undefined without the variable', async (t) => {
  t.equal(Handover.take({}), undefined)
})

t.test('the handover carries the number of workers, which is 0 if it is missing', async (t) => {
  // Every Node.js process has a descriptor 3. Here it stands for the answer pipe, and is not used.
  const text = encodeHandover([], 3, 1, 4).env[handoverVariable] as string
  t.equal(decodeHandover(text).workers, 4)
  const { workers, ...earlier } = JSON.parse(text)
  t.match({ workers, version: earlier.version }, { workers: 4, version: 1 })
  t.equal(decodeHandover(JSON.stringify(earlier)).workers, 0)
})
