/** Tests how events reach their listeners, and how features' metrics are formatted. */

import { EventEmitter } from 'node:events'
import { pino } from 'pino'
import { test } from 'tap'
import { parseOptions } from '../../../src/options/parse.js'
import type { PreforkerEvents } from '../../../src/parent/reporting/events.js'
import { openOnStderr } from '../../../src/parent/reporting/log.js'
import {
  formatMetrics,
  seriesByKid,
  seriesByLabel,
} from '../../../src/parent/reporting/metric-rows.js'
import { Reporter } from '../../../src/parent/reporting/reporter.js'

test('Reporter: a listener that throws is logged, and the others still get the event', async (t) => {
  const records: object[] = []
  const log = pino({}, { write: (line) => void records.push(JSON.parse(line)) })
  const emitter = new EventEmitter<PreforkerEvents>()
  const reporter = new Reporter(emitter, parseOptions({ kid: 'kid', log }), openOnStderr)
  const received: unknown[] = []
  emitter.once('idle', () => {
    throw new Error('oops')
  })
  emitter.on('idle', (event) => received.push(event))
  for (const kid of [1, 2]) reporter.emit('idle', { kid })
  reporter.write(['warn', { event: 'kid.blocked', kid: 2 }, 'a line'])
  t.strictSame(received, [{ kid: 1 }, { kid: 2 }])
  t.has(records, [
    {
      level: 50,
      event: 'parent.event_listener_failed',
      msg: "a listener of 'idle' failed",
      err: { message: 'oops' },
    },
    { level: 40, event: 'kid.blocked', msg: 'a line', kid: 2 },
  ])
})

test('metric series: sums equal labels, uses the newest kid per index, and omits unknown values', async (t) => {
  t.strictSame(
    seriesByLabel('name', [
      ['a', 1],
      ['b', undefined],
      ['a', 2],
    ]),
    [['name="a"', [3]]],
  )
  const kids = [{ index: 0, rss: 1 }, { index: 0, rss: 2 }, { index: 1, rss: 3 }, { index: 1 }]
  t.strictSame(
    seriesByKid(kids, ({ rss }) => rss),
    [
      ['index="0"', [2]],
      ['index="1"', [3]],
    ],
  )
})

test('formatMetrics: prefixes the names, and has cumulative buckets in seconds', async (t) => {
  const samples =
    formatMetrics([
      ['counter', 'a', 'Help.', 7],
      ['gauge', 'b', 'Help.', seriesByLabel('name', [['web', 2]])],
      ['histogram', 'c', 'Help.', { counts: [1, 0, 2], sum: 1_500 }],
    ]).match(/^\w.*/gm) ?? []
  t.strictSame(
    [...samples.slice(0, 5), ...samples.slice(-2)],
    [
      'preforkd_a 7',
      'preforkd_b{name="web"} 2',
      'preforkd_c_bucket{le="0.0001"} 1',
      'preforkd_c_bucket{le="0.00025"} 1',
      'preforkd_c_bucket{le="0.0005"} 3',
      'preforkd_c_sum 1.5',
      'preforkd_c_count 3',
    ],
  )
})
