/** The alarm: that it comes, once, and not after it was stopped; run with the other tests. */

import t, { type Test } from 'tap'
import { Alarm } from '../../src/system/alarm.js'
import { hold } from '../harness/processes.js'
import { sameDescriptors, someTurns, until } from './observe.js'

const nothingIsLeft = sameDescriptors()
const never = Number.POSITIVE_INFINITY
const after = (milliseconds: number) => performance.now() + milliseconds

function counting(t: Test) {
  const rung: number[] = []
  const alarm = new Alarm(() => void rung.push(performance.now()))
  t.teardown(() => alarm.close())
  return { rung, alarm }
}

t.test('it comes once for the last time that was set, and not before', async (t) => {
  const { rung, alarm } = counting(t)
  const later = counting(t)
  for (const times of [
    [1],
    [1],
    [20],
    [-5],
    [0],
    [60_000, 1],
    [1, 60_000],
    [1, never, never],
    [1],
  ]) {
    const [start, last] = [performance.now(), times.at(-1) as number]
    const comes = last < 60_000
    for (const time of times) alarm.set(after(time))
    if (comes) await until(() => rung.length > 0)
    else {
      later.alarm.set(after(20))
      await until(() => later.rung.pop() !== undefined)
    }
    const inTime = rung.splice(0).map((at) => at - start >= last - 1)
    t.strictSame(inTime, comes ? [true] : [], `set to ${times}`)
  }
})

t.test('one that has rung and was stopped before its turn does not come', async (t) => {
  const { rung, alarm } = counting(t)
  alarm.set(after(0))
  hold(5)
  alarm.set(never)
  await someTurns()
  t.strictSame(rung, [])
  // It may be closed twice: the end of the test closes it again.
  alarm.set(after(60_000))
  alarm.close()
})

t.test('no descriptor is left open', nothingIsLeft)
