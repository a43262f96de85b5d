/** The options `schedule` and `timeZone`. */

import t from 'tap'
import { parseOptions } from '../../../src/options/parse.js'

const job = { app: '/job.js', listen: 'off', schedule: '0 3 * * *' } as const

t.test('schedule: accepts what pm2 and crontab accept', async (t) => {
  for (const schedule of ['@daily', '*/20 * * * * *', '5/15 * * * *', '0 3 L * *', '0 3 * * mon']) {
    t.equal(parseOptions({ ...job, schedule }).schedule, schedule)
  }
  t.equal(parseOptions({ ...job, schedule: ' 0\t3  * * *\r\n' }).schedule, '0 3 * * *')
  t.match(parseOptions({ ...job, kids: 1, autoRestart: 'off' }), { startKids: 0, maxKids: 1 })
})

t.test('schedule: each refusal names its cause', async (t) => {
  for (const [options, message] of [
    [{ schedule: '61 * * * *' }, /^schedule must be a cron expression.*: .*minute: 61$/],
    [{ schedule: '0 3 * *' }, /five, six, or seven/],
    [{ schedule: '0 0 30 2 *' }, /there is no such date$/],
    [{ schedule: '2030-01-01T00:00:00' }, /^schedule must be a cron expression/],
    [{ timeZone: 'Mars/Olympus' }, /^timeZone must be a time zone/],
    [{ schedule: 'off', timeZone: 'UTC' }, /^timeZone requires schedule/],
    [{ listen: 8000 }, /^schedule requires listen "off"/],
    [{ kids: 2 }, /each run is one process$/],
    [{ retryStart: 'on' }, /not repeated before its next time$/],
  ] as const) {
    t.throws(() => parseOptions({ ...job, ...options }), { message })
  }
})
