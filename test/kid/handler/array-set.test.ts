/** ArraySet behaves like a Set, and retains nothing of deleted members. */

import { getHeapSpaceStatistics } from 'node:v8'
import t from 'tap'
import { ArraySet } from '../../../src/kid/kernel/handler/array-set.js'
import fc from '../../fast-check.js'
import { collect } from '../../system/observe.js'

t.test('ArraySet: has the same members as a Set, in the same order', async (t) => {
  const members = Array.from({ length: 60 }, (_, number) => ({ number }))
  const change = fc.record({
    how: fc.constantFrom('add', 'add', 'delete', 'delete', 'clear?'),
    number: fc.nat(members.length - 1),
  })
  fc.assert(
    fc.property(fc.array(change, { maxLength: 1_000 }), (changes) => {
      const roll = new ArraySet<object>()
      const set = new Set<object>()
      for (const { how, number } of changes) {
        const member = members[number] as object
        if (how === 'add') {
          roll.add(member)
          set.add(member)
        } else if (how === 'delete') {
          if (roll.delete(member) !== set.delete(member)) return false
        } else if (number === 0) {
          roll.clear()
          set.clear()
        }
        if (roll.size !== set.size || roll.first !== [...set][0]) return false
        if (roll.has(member) !== set.has(member)) return false
      }
      const isSame = [...roll].every((member, at) => member === [...set][at])
      roll.clear()
      return isSame && roll.size === 0
    }),
  )
  t.pass()
})

t.test('ArraySet: members can be added and deleted during iteration', async (t) => {
  const [a, b, c, d] = [{ a: 1 }, { b: 1 }, { c: 1 }, { d: 1 }]
  const roll = new ArraySet<object>()
  for (const member of [a, b, c]) roll.add(member)
  const seen: object[] = []
  for (const member of roll) {
    seen.push(member)
    roll.delete(member)
    roll.delete(b)
    roll.add(d)
  }
  t.strictSame(seen, [a, c])
  t.strictSame([...roll], [d])
})

/**
 * Bytes by which the old generation grows after a major GC, while 20,000 objects of 1 kB are added
 * and deleted.
 */
function growth(crowd: ArraySet<object>): number {
  const present: object[] = []
  const change = (times: number) => {
    for (let i = 0; i < times; i++) {
      const member = { bytes: new Array(128).fill(i) }
      crowd.add(member)
      present.push(member)
      if (present.length > 8) crowd.delete(present.shift() as object)
    }
  }
  change(1_000)
  collect()
  const before = oldGeneration()
  change(20_000)
  return oldGeneration() - before
}

function oldGeneration(): number {
  const space = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'old_space')
  return space?.space_used_size ?? Number.NaN
}

t.test('ArraySet: deleted members are not promoted to the old generation', async (t) => {
  const grown = growth(new ArraySet())
  t.ok(grown < 2e6, `${grown} bytes`)
})

t.test('ArraySet: a million adds and deletes do not grow the array', async (t) => {
  const crowd = new ArraySet<object>()
  const stays = {}
  crowd.add(stays)
  collect()
  const before = process.memoryUsage().heapUsed
  for (let i = 0; i < 1e6; i++) {
    const member = {}
    crowd.add(member)
    crowd.delete(member)
  }
  collect()
  const grown = process.memoryUsage().heapUsed - before
  t.ok(grown < 2e6, `${grown} bytes`)
  t.equal(crowd.first, stays)
})
