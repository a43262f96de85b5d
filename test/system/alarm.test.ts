/** An Alarm fires once per deadline, and never after it is stopped. */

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

t.test('Alarm: fires once, for the last deadline that was set, and not early', async (t) => {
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

t.test('Alarm: one that is stopped after it expired does not fire', async (t) => {
  const { rung, alarm } = counting(t)
  alarm.set(after(0))
  hold(5)
  alarm.set(never)
  await someTurns()
  t.strictSame(rung, [])
  // Closing twice is allowed: the teardown closes it again.
  alarm.set(after(60_000))
  alarm.close()
})

t.test('Alarm: leaves no descriptor open', nothingIsLeft)
