/** When zombies are found, reaped and logged, with a scripted process table and clock. */

import { type Test, test } from 'tap'
import { reapOrphans } from '../../../../../src/features/operations/service/orphans.js'
import {
  findZombies,
  reapChild,
} from '../../../../../src/features/operations/service/system/children.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { replaceProperties } from '../../../../support/harness/replace.js'
import { fakeCalls, fakeFiles } from '../../../system/fakes.js'
import { nextTurn } from '../../../system/observe.js'
import { createRecordingLog } from '../../scripted-server.js'
import { divertSignals } from './fake-process.js'

/** Returns the set of zombies that waitid reports. `children` is what /proc lists. */
function fakeChildren(t: Test, children: readonly number[]): Set<number> {
  const zombies = new Set<number>()
  fakeFiles(t, {
    [`/proc/self/task/${process.pid}/children`]: children.map((pid) => `${pid} `).join(''),
  })
  fakeCalls(t, {
    waitFor(type, id, reap) {
      const pid = type === 0 ? [...zombies][0] : id
      if (pid === undefined || !zombies.has(pid)) return 0
      if (reap === 1) zombies.delete(pid)
      return [pid, 1, 0]
    },
  })
  return zombies
}

test('findZombies: checks the 2000 oldest children, or the one that waitid names', async (t) => {
  const pids = Array.from({ length: 2_001 }, (_, i) => i + 1)
  const zombies = fakeChildren(t, pids)
  t.strictSame(findZombies(), [])
  zombies.add(2_001).add(2_000).add(5)
  t.strictSame(findZombies(), [5, 2_000])
  t.strictSame([reapChild(5), reapChild(5)], [true, false])
  fakeChildren(t, []).add(7).add(8)
  t.strictSame(findZombies(), [7], 'a kernel that does not list children')
})

function startReaping(t: Test) {
  const [clock, signals, zombies] = [new FakeClock(t), divertSignals(t), fakeChildren(t, [1, 2])]
  const lines: string[] = []
  const stop = reapOrphans(createRecordingLog(lines))
  t.teardown(stop)
  const afterOneSecond = async () => {
    clock.advance(1_000)
    await nextTurn()
    return [...zombies]
  }
  return { clock, signals, zombies, lines, stop, afterOneSecond }
}

test('reapOrphans: reaps a zombie that two scans have seen, and logs at most once a minute', async (t) => {
  const { clock, signals, zombies, lines, afterOneSecond } = startReaping(t)
  zombies.add(1)
  t.strictSame(await afterOneSecond(), [1], 'Node.js may still be waiting for it')
  zombies.add(2)
  t.strictSame([await afterOneSecond(), await afterOneSecond()], [[2], []])
  t.strictSame(lines.splice(0), ['info: reaped dead processes that are no kids: 1'])
  t.equal(clock.timerCount, 0, 'without zombies there are no scans')
  clock.advance(58_000)
  signals.emit('SIGCHLD')
  const restore = replaceProperties(t, process, { pid: 1 })
  clock.advance(1_000)
  restore()
  t.strictSame(lines, ['info: reaped dead processes that were left to process 1: 1'])
})

test('reapOrphans: leaves no timer or signal listener after it is stopped', async (t) => {
  const { clock, signals, zombies, stop } = startReaping(t)
  zombies.add(1)
  clock.advance(1_000)
  stop()
  await nextTurn()
  t.strictSame([clock.timerCount, signals.eventNames()], [0, []])
  reapOrphans(createRecordingLog([]))()
  t.equal(clock.timerCount, 0)
})
