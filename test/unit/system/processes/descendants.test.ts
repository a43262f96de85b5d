/** The search for a program's descendants, in a made-up process table. */

import { test } from 'tap'
import { isInPidRange, mayHaveDescendant } from '../../../../src/system/processes/descendants.js'
import { failsWith, fakeCalls, fakeFiles } from '../fakes.js'

/** Above any real pid. */
const leader = 5_000_000
const sibling = leader - 1

test('mayHaveDescendant: checks descendants wherever they went, but no other programs', async (t) => {
  const table = [
    // The session and the parent of each process after the leader, and whether it is checked.
    [leader, 1, true],
    [leader + 2, leader + 1, true],
    [leader + 3, 1, true],
    [leader + 4, process.ppid, true],
    [leader + 3, leader + 3, true],
    [leader + 6, sibling, false],
    [sibling, 1, false],
  ] as const
  const processes = table.map(([session, parent, isChecked], index) => {
    return { pid: leader + 1 + index, session, parent, isChecked }
  })
  fakeCalls(t, {
    sessionOf: (pid) => processes.find((each) => each.pid === pid)?.session ?? failsWith('ESRCH')(),
  })
  const stats = processes.map(({ pid, parent }) => [`/proc/${pid}/stat`, `${pid} (a) S ${parent}`])
  // A short range, a long one, one that has wrapped around, and gVisor's.
  for (const lastPid of [leader + 10, leader + 10_000, 300, 0]) {
    const restore = fakeFiles(t, {
      ...Object.fromEntries(stats),
      '/proc': processes.map(({ pid }) => String(pid)),
      '/proc/loadavg': `0 0 0 1/1 ${lastPid}\n`,
    })
    const checked: number[] = []
    const isFound = mayHaveDescendant(leader, (pid) => checked.push(pid) < 0)
    const isThirdFound = mayHaveDescendant(leader, (pid) => pid === leader + 3)
    restore()
    const expected = processes.filter(({ isChecked }) => isChecked).map(({ pid }) => pid)
    t.strictSame([isFound, isThirdFound, checked], [false, true, expected], `up to ${lastPid}`)
  }
})

test('mayHaveDescendant: follows forks during the search, and gives up in the end', async (t) => {
  for (const [forks, expected] of [
    [3, false],
    [100, true],
  ] as const) {
    const files = { '/proc/loadavg': `0 0 0 1/1 ${leader}\n` }
    const restores = [fakeFiles(t, files), fakeCalls(t, { sessionOf: () => leader })]
    let lastChecked = 0
    const result = mayHaveDescendant(leader, (pid) => {
      lastChecked = pid
      if (pid < leader + forks) files['/proc/loadavg'] = `0 0 0 1/1 ${pid + 1}\n`
      return false
    })
    for (const restore of restores) restore()
    t.strictSame([result, lastChecked === leader + forks], [expected, !expected])
  }
})

test('isInPidRange: includes both ends, and wraps around', async (t) => {
  const select = (first: number, last: number) =>
    [1, 2, 3, 4, 5].filter((pid) => isInPidRange(pid, { first, last }))
  t.strictSame(select(2, 4), [2, 3, 4])
  t.strictSame(select(4, 2), [1, 2, 4, 5])
})
