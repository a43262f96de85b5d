/** Tests how the parent collects the reports of kids on their connections. */

import { test } from 'tap'
import type { Parent } from '../../../../src/parent/loop/parent.js'
import { ConnectionReports } from '../../../../src/parent/server/connection-reports.js'
import { FakeClock } from '../../../support/harness/fake-clock.js'
import { hasSettled } from '../fakes.js'

/** Kids 1 to 3 have a detached connection each, and kid 4 has nothing to report. */
function createReports() {
  const askedKids: number[] = []
  const kids = [1, 2, 3, 4].map((number) => ({ number, detached: number < 4 ? 1 : 0 }))
  const parent = {
    state: { kids: new Map(kids.map((kid) => [kid.number, kid])) },
    dispatch: ({ kid }: { kid: number }) => askedKids.push(kid),
  } as unknown as Parent
  const reports = new ConnectionReports()
  const collect = (numbers: number[], timeoutMs: number) =>
    reports.collectReports(parent, ({ number }) => numbers.includes(number), timeoutMs)
  return { reports, askedKids, collect }
}

test('ConnectionReports: asks each kid with something to report once, and waits for all', async (t) => {
  new FakeClock(t)
  const { reports, askedKids, collect } = createReports()
  const [both, concurrent] = [collect([1, 2, 4], 100), collect([1], 100)]
  t.strictSame(askedKids, [1, 2])
  const client = { seq: 7, text: '127.0.0.1' }
  reports.pendingReportOf(1)?.clients.push(client)
  reports.completeReport(1)
  t.equal(reports.pendingReportOf(1), undefined)
  t.strictSame([await hasSettled(both), await hasSettled(concurrent)], [false, true])
  reports.completeReport(2)
  t.strictSame(
    (await both).map(({ clients }) => clients),
    [[client], []],
  )
  t.strictSame(await concurrent, [{ detached: [], clients: [client] }])
})

test('ConnectionReports: a timeout ends its own requests, but not a later request to the same kid', async (t) => {
  const clock = new FakeClock(t)
  const { reports, collect } = createReports()
  const first = collect([1, 2], 100)
  reports.completeReport(1)
  const later = collect([1], 200)
  await clock.advanceAsync(100)
  t.equal((await first).length, 2)
  t.equal(reports.pendingReportOf(2), undefined)
  t.notOk(await hasSettled(later))
})
