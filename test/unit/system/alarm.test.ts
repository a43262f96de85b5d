/** An Alarm fires once per deadline, and never after it is stopped. */

import t, { type Test } from 'tap'
import { Alarm } from '../../../src/system/alarm.js'
import { blockEventLoop } from '../../support/harness/processes.js'
import { replaceProperties } from '../../support/harness/replace.js'
import { fakeCalls } from './fakes.js'
import { countPollHandles, createDescriptorLeakCheck, until, waitSomeTurns } from './observe.js'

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

t.test('Alarm: does not fire if it is cleared after its deadline has passed', async (t) => {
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

t.test('Alarm: the same deadline can be set again after it has fired', async (t) => {
  const { firedAt, alarm } = createAlarm(t)
  for (const count of [1, 2]) {
    alarm.set(0)
    await until(() => firedAt.length === count)
  }
  t.equal(firedAt.length, 2)
})

t.test('Alarm: sets its timerfd once per change, to between 1 us and a year', async (t) => {
  const { alarm } = createAlarm(t)
  const times: number[][] = []
  const restores = [
    replaceProperties(t, performance, { now: () => 1_000 }),
    fakeCalls(t, { timerSet: (_fd, ...time) => times.push(time) }),
  ]
  for (const deadline of [3_500, 3_500, 0, Number.MAX_VALUE, never, never]) alarm.set(deadline)
  for (const restore of restores) restore()
  t.strictSame(times, [
    [2, 500_000_000],
    [0, 1_000],
    [365 * 24 * 3_600, 0],
    [0, 0],
  ])
})

t.test('Alarm: close releases its libuv handle', async (t) => {
  await until(() => countPollHandles() === 0)
  t.pass('no handle is left')
})

t.test('Alarm: leaves no descriptor open', assertNoLeak)
