/** An Alarm fires once per deadline, and never after it is stopped. */

import t, { type Test } from 'tap'
import { Alarm } from '../../src/system/alarm.js'
import { blockEventLoop } from '../harness/processes.js'
import { createDescriptorLeakCheck, until, waitSomeTurns } from './observe.js'

const assertNoLeak = createDescriptorLeakCheck()
const never = Number.POSITIVE_INFINITY
const deadlineAfter = (milliseconds: number) => performance.now() + milliseconds

function createAlarm(t: Test) {
  const firedAt: number[] = []
  const alarm = new Alarm(() => void firedAt.push(performance.now()))
  t.teardown(() => alarm.close())
  return { firedAt, alarm }
}

t.test('Alarm: fires once, for the last deadline that was set, and not early', async (t) => {
  const { firedAt, alarm } = createAlarm(t)
  const laterAlarm = createAlarm(t)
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
    const shouldFire = last < 60_000
    for (const time of times) alarm.set(deadlineAfter(time))
    if (shouldFire) await until(() => firedAt.length > 0)
    else {
      laterAlarm.alarm.set(deadlineAfter(20))
      await until(() => laterAlarm.firedAt.pop() !== undefined)
    }
    const inTime = firedAt.splice(0).map((at) => at - start >= last - 1)
    t.strictSame(inTime, shouldFire ? [true] : [], `set to ${times}`)
  }
})

t.test('Alarm: one that is stopped after it expired does not fire', async (t) => {
  const { firedAt, alarm } = createAlarm(t)
  alarm.set(deadlineAfter(0))
  blockEventLoop(5)
  alarm.set(never)
  await waitSomeTurns()
  t.strictSame(firedAt, [])
  // Closing twice is allowed: the teardown closes it again.
  alarm.set(deadlineAfter(60_000))
  alarm.close()
})

t.test('Alarm: leaves no descriptor open', assertNoLeak)
