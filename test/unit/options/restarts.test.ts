/** Tests the values and combinations of the options for restarts. */

import { test } from 'tap'
import { parseOptions } from '../../../src/options/parse.js'

const parse = (options: object) => parseOptions({ app: 'worker.js', listen: 'off', ...options })

test('restartDelay: zero means off, in every spelling', async (t) => {
  for (const restartDelay of [0, '0', '0s', '0 MS', 'off', false])
    t.equal(parse({ restartDelay }).restartDelay, undefined, `${restartDelay}`)
  t.equal(parse({ restartDelay: '0.5s' }).restartDelay, 500)
  t.throws(() => parse({ restartDelay: -1 }), /restartDelay must be/)
})

test('autoRestart: always combines with retryStart, but not with schedule', async (t) => {
  t.equal(parse({ autoRestart: 'always', retryStart: 'on' }).autoRestart, 'always')
  t.throws(() => parse({ autoRestart: 'off', retryStart: 'on' }), /cannot be combined/)
  t.throws(() => parse({ autoRestart: 'always', schedule: '0 3 * * *' }), /cannot be combined/)
})
