/** The slot that a kid offers to an app with an older copy of preforkd/http. */

import t from 'tap'
import { createSlotV1 } from '../../../../../src/kid/runtime/compat/slot-v1.js'
import type { Work } from '../../../../../src/kid/runtime/contract.js'

/** A kid with a single slot, and a first-come queue. */
function setUp() {
  const queue: Work[] = []
  const calls: unknown[] = []
  const startNext = () => {
    const [next] = queue
    if (next?.state !== 'waits') return
    next.state = 'runs'
    next.begin()
  }
  const slot = {
    isDetached: true,
    shouldEnd: false,
    isAtWork: undefined,
    ask(work: Work) {
      work.state = 'waits'
      queue.push(work)
      startNext()
    },
    end(work?: Work) {
      if (work === undefined || !queue.includes(work)) calls.push(work ? 'again' : 'first work')
      else {
        work.state = 'over'
        queue.splice(queue.indexOf(work), 1)
        startNext()
      }
    },
    clientGone: () => calls.push('gone'),
    cut: () => calls.push('cut'),
    onUnpark: (listener: () => void) => listener(),
    onCrowd: (listener: (excess: number) => void) => listener(3),
  }
  const request = (name: string) => ({
    begin: () => calls.push(`${name} begins`),
    expire: () => calls.push(`${name} expires`),
  })
  return { queue, calls, slot, request, legacy: createSlotV1(slot as never, 900) }
}

t.test('slot v1 adapter: calls back only for a request that had to wait for a slot', async (t) => {
  const { queue, calls, request, legacy } = setUp()
  const [first, second, http1] = [request('first'), request('second'), request('HTTP/1')]
  legacy.park()
  t.strictSame([first, first, second].map(legacy.beginRequest), [true, true, false])
  t.equal(legacy.resume(http1.begin), false)
  t.strictSame([queue.length, calls.splice(0)], [3, ['first work']])
  for (const each of [first, first, second]) legacy.endRequest(each)
  t.strictSame(calls, ['second begins', 'HTTP/1 begins'])
  legacy.giveUp()
  t.equal(queue.length, 0)
})

t.test('slot v1 adapter: refuses a request only if it holds its slot for too long', async (t) => {
  const { queue, calls, request, legacy } = setUp()
  legacy.beginRequest(request('HTTP/2'))
  legacy.resume(() => {})
  const refuseAll = (hasSlot: boolean) => queue.map((work) => work.refuse(hasSlot))
  t.strictSame(refuseAll(true), [true, false])
  legacy.refuse = () => true
  t.strictSame(refuseAll(false), [false, false], 'the older copy times out its own waits')
  t.strictSame(calls, ['HTTP/2 expires'])
  t.strictSame(refuseAll(true), [true, true])
})

t.test('slot v1 adapter: forwards the unchanged members to the current slot', async (t) => {
  const { calls, slot, legacy } = setUp()
  const isAtWork = () => true
  legacy.isAtWork = isAtWork
  legacy.clientGone()
  legacy.cut()
  legacy.onUnpark(() => calls.push('unpark'))
  legacy.onCrowd((excess) => calls.push(excess))
  t.strictSame(calls, ['gone', 'cut', 'unpark', 3])
  t.strictSame([legacy.patience, legacy.isDetached, legacy.shouldEnd], [900, true, false])
  t.equal(slot.isAtWork, isAtWork)
})
