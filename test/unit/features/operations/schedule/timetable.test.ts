/** When a schedule is due: daylight saving, and a wall clock that jumps. */

import t from 'tap'
import {
  advanceTimetable,
  planTimetableFrom,
} from '../../../../../src/features/operations/schedule/timetable.js'
import { parseCron } from '../../../../../src/options/cron.js'

const toTime = (text: string) => Date.parse(`2026-${text}Z`)
const toText = (time: number) => new Date(time).toISOString().slice(5, 16)

/**
 * Polls every 10 minutes through each span of UTC times, with a jump between two spans. Returns
 * the polls at which a run was due.
 */
function findRuns(expression: string, spans: readonly string[]): string {
  const polls = spans.flatMap((span) => {
    const [from = 0, to = 0] = span.split(' ').map(toTime)
    return Array.from({ length: (to - from) / 600_000 + 1 }, (_, i) => from + i * 600_000)
  })
  const nextTime = parseCron(expression, 'Europe/Berlin')
  let timetable = planTimetableFrom(
    { polledAt: polls[0] as number, lastDueAt: undefined },
    nextTime,
  )
  const runs = polls.filter((now) => {
    const result = advanceTimetable(timetable, now, nextTime)
    timetable = result.timetable
    return result.isDue
  })
  return runs.map(toText).join(' ')
}

// Berlin skips 02:00 to 03:00 on March 29 at 01:00 UTC, and repeats it on October 25 at 01:00 UTC.
// biome-ignore format: a table
const cases: readonly (readonly [string, string, string[], string])[] = [
  ['a daily time follows the local clock', '0 5 * * *', ['03-28T00:00 03-29T12:00'], '03-28T04:00 03-29T03:00'],
  ['a time that spring skips runs right after the gap', '30 2 * * *', ['03-29T00:00 03-30T12:00'], '03-29T01:00 03-30T00:30'],
  ['a time that autumn repeats runs once', '30 2 * * *', ['10-25T00:00 10-26T12:00'], '10-25T00:30 10-26T01:30'],
  ['a repeated time in a list runs once', '30 2,14 * * *', ['10-25T00:00 10-25T20:00'], '10-25T00:30 10-25T13:30'],
  ['an interval goes on in spring', '0 * * * *', ['03-28T23:30 03-29T02:30'], '03-29T00:00 03-29T01:00 03-29T02:00'],
  ['an interval goes on in autumn', '0 * * * *', ['10-24T23:30 10-25T02:30'], '10-25T00:00 10-25T01:00 10-25T02:00'],
  ['a jump over several times runs once', '0 3 * * *', ['01-01T00:00 01-01T00:10', '01-05T12:00 01-06T03:00'], '01-05T12:00 01-06T02:00'],
  ['a jump over no time runs nothing', '0 3 * * *', ['01-01T00:00 01-01T00:10', '01-01T01:50 01-01T03:00'], '01-01T02:00'],
  ['a jump back does not repeat the last time', '0 3 * * *', ['01-01T01:00 01-01T02:20', '01-01T01:00 01-02T03:00'], '01-01T02:00 01-02T02:00'],
  ['two jumps back do not repeat it either', '0 3 * * *', ['01-01T01:00 01-01T02:20', '01-01T01:00 01-01T02:20', '01-01T01:30 01-01T03:00'], '01-01T02:00'],
  ['a clock that was months ahead does not stall the job', '0 3 * * *', ['12-01T01:00 12-01T03:00', '01-01T00:00 01-01T03:00'], '12-01T02:00 01-01T02:00'],
  ['a schedule whose year is over never runs', '0 0 3 * * * 2020', ['01-01T00:00 01-02T00:00'], ''],
]

for (const [title, expression, spans, runs] of cases) {
  t.test(`schedule: ${title}`, async (t) => {
    t.equal(findRuns(expression, spans), runs)
  })
}

t.test(
  'schedule: a new parent starts a run that became due during the upgrade, but no earlier one',
  async (t) => {
    const nextTime = parseCron('0 3 * * *', 'UTC')
    const isDueAfter = (polledAt: string) => {
      const timetable = planTimetableFrom(
        { polledAt: toTime(polledAt), lastDueAt: undefined },
        nextTime,
      )
      return advanceTimetable(timetable, toTime('01-01T03:00:02'), nextTime).isDue
    }
    t.equal(isDueAfter('01-01T02:59:59.999'), true)
    t.equal(isDueAfter('01-01T03:00:00.000'), false)
  },
)
