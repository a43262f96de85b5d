/** Compares migrated schedules with the scheduler of pm2, which is croner 4. */

import { createRequire } from 'node:module'
import { test } from 'tap'
import { parseCron } from '../../../../src/options/cron.js'
import { ConfigBuilder } from '../../../../src/tools/migrate/config-builder.js'
import { addSchedule, addScheduledRestart } from '../../../../src/tools/migrate/schedules.js'
import fc from '../../../support/harness/fast-check.js'

const Pm2Cron = createRequire(import.meta.url)('croner-of-pm2')

/** Every form of a field that pm2 accepts, except `?`, which depends on the time of its start. */
function cronField(min: number, max: number, names: readonly string[] = []) {
  const number = fc.integer({ min, max })
  const spell = fc.boolean().map((useName) => (n: number) => (useName && names[n - min]) || `${n}`)
  const value = fc.tuple(spell, number).map(([toText, n]) => toText(n))
  const range = fc
    .tuple(spell, number, number)
    .map(([toText, a, b]) => `${toText(Math.min(a, b))}-${toText(Math.max(a, b))}`)
  const step = fc.integer({ min: 1, max: max - min })
  return fc.oneof(
    { arbitrary: fc.constant('*'), weight: 3 },
    value,
    range,
    fc.array(value, { minLength: 2, maxLength: 4 }).map((values) => values.join()),
    {
      arbitrary: fc
        .tuple(fc.oneof(fc.constant('*'), value, range), step)
        .map((parts) => parts.join('/')),
      weight: 3,
    },
  )
}

const expressions = fc
  .tuple(
    fc.oneof(fc.constant(''), cronField(0, 59)),
    cronField(0, 59),
    cronField(0, 23),
    fc.oneof({ arbitrary: cronField(1, 31), weight: 9 }, fc.constant('L')),
    cronField(1, 12, 'jan FEB mar apr May jun jul aug sep oct nov dec'.split(' ')),
    cronField(0, 7, 'sun MON tue wed Thu fri sat'.split(' ')),
  )
  .map((fields) => fields.join(' ').trim())

/** From any other time of day, pm2 may miss the first runs on the next matching weekday. */
const startTime = Date.UTC(2026, 11, 31, 23, 59, 59)
const endTime = Date.UTC(2200, 0, 1)

function listNextRuns(findNext: (after: number) => number | undefined): string[] {
  const runs: string[] = []
  let time = findNext(startTime)
  for (; time !== undefined && time < endTime && runs.length < 50; time = findNext(time)) {
    const text = new Date(time).toISOString()
    // pm2 takes February 31 for March 3, and so may miss the days in between.
    if (!/-03-0[12]T/.test(text)) runs.push(text)
  }
  return runs
}

test("migrate: a schedule and a crontab line have the next 50 run times of pm2's scheduler", async (t) => {
  // Both schedulers use local time, and differ where daylight saving changes it.
  const { TZ } = process.env
  process.env.TZ = 'UTC'
  t.teardown(() => {
    if (TZ === undefined) delete process.env.TZ
    else process.env.TZ = TZ
  })
  let comparedCount = 0
  const property = fc.property(expressions, (expression) => {
    const pm2Job = Pm2Cron(expression)
    const expected = listNextRuns((after) => pm2Job.next(new Date(after))?.getTime())
    const builder = new ConfigBuilder('job')
    const isTranslated = addSchedule(builder, expression, 'job.js')
    addScheduledRestart(builder, expression)
    const crontab = /crontab: ((?:\S+ ){4}\S+)/.exec(JSON.stringify(builder))?.[1]
    // Only an expression without any date may be refused.
    if (!isTranslated) return expected.length === 0
    comparedCount++
    return [builder.settings[0]?.value as string, crontab ?? []]
      .flat()
      .every((translated) => `${listNextRuns(parseCron(translated))}` === `${expected}`)
  })
  fc.assert(property, {
    numRuns: Number(process.env.RUNS ?? 60),
    examples: [['0 3 1 1/3 *'], ['0 3 1/10 * *'], ['0 3 * * 1/2']],
  })
  t.ok(comparedCount > 3, `${comparedCount} expressions were compared`)
})
