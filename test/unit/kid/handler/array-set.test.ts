/** ArraySet behaves like a Set, and retains nothing of deleted members. */

import { getHeapSpaceStatistics } from 'node:v8'
import t from 'tap'
import { ArraySet } from '../../../../src/kid/runtime/handler/array-set.js'
import fc from '../../../support/harness/fast-check.js'
import { collectGarbage } from '../../system/observe.js'

t.test('ArraySet: has the same members as a Set, in the same order', async (t) => {
  const members = Array.from({ length: 60 }, (_, number) => ({ number }))
  const change = fc.record({
    how: fc.constantFrom('add', 'add', 'delete', 'delete', 'clear?'),
    number: fc.nat(members.length - 1),
  })
  fc.assert(
    fc.property(fc.array(change, { maxLength: 1_000 }), (changes) => {
      const arraySet = new ArraySet<object>()
      const set = new Set<object>()
      for (const { how, number } of changes) {
        const member = members[number] as object
        if (how === 'add') {
          arraySet.add(member)
          set.add(member)
        } else if (how === 'delete') {
          if (arraySet.delete(member) !== set.delete(member)) return false
        } else if (number === 0) {
          arraySet.clear()
          set.clear()
        }
        if (arraySet.size !== set.size || arraySet.first !== [...set][0]) return false
        if (arraySet.has(member) !== set.has(member)) return false
      }
      const isSame = [...arraySet].every((member, at) => member === [...set][at])
      arraySet.clear()
      return isSame && arraySet.size === 0
    }),
  )
  t.pass()
})

t.test('ArraySet: members can be added and deleted during iteration', async (t) => {
  const [a, b, c, d] = [{ a: 1 }, { b: 1 }, { c: 1 }, { d: 1 }]
  const arraySet = new ArraySet<object>()
  for (const member of [a, b, c]) arraySet.add(member)
  const visitedMembers: object[] = []
  for (const member of arraySet) {
    visitedMembers.push(member)
    arraySet.delete(member)
    arraySet.delete(b)
    arraySet.add(d)
  }
  t.strictSame(visitedMembers, [a, c])
  t.strictSame([...arraySet], [d])
})

/**
 * Bytes by which the old generation grows after a major GC, while 20,000 objects of 1 kB are added
 * and deleted.
 */
function oldGenerationGrowth(arraySet: ArraySet<object>): number {
  const presentMembers: object[] = []
  const churnMembers = (times: number) => {
    for (let i = 0; i < times; i++) {
      const member = { bytes: new Array(128).fill(i) }
      arraySet.add(member)
      presentMembers.push(member)
      if (presentMembers.length > 8) arraySet.delete(presentMembers.shift() as object)
    }
  }
  churnMembers(1_000)
  collectGarbage()
  const before = oldGenerationBytes()
  churnMembers(20_000)
  return oldGenerationBytes() - before
}

function oldGenerationBytes(): number {
  const space = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'old_space')
  return space?.space_used_size ?? Number.NaN
}

t.test("ArraySet: deleted members are not promoted to V8's old generation", async (t) => {
  const growthBytes = oldGenerationGrowth(new ArraySet())
  t.ok(growthBytes < 2e6, `${growthBytes} bytes`)
})

t.test('ArraySet: a million adds and deletes do not grow the array', async (t) => {
  const arraySet = new ArraySet<object>()
  const permanentMember = {}
  arraySet.add(permanentMember)
  collectGarbage()
  const before = process.memoryUsage().heapUsed
  for (let i = 0; i < 1e6; i++) {
    const member = {}
    arraySet.add(member)
    arraySet.delete(member)
  }
  collectGarbage()
  const growthBytes = process.memoryUsage().heapUsed - before
  t.ok(growthBytes < 2e6, `${growthBytes} bytes`)
  t.equal(arraySet.first, permanentMember)
})
