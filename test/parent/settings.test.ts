/** Tests the core settings that are derived from the options. */

import t from 'tap'
import { parseOptions } from '../../src/options/parse.js'
import { settingsOf } from '../../src/parent/loop/settings.js'

t.test('core settings: an app has no start timeout unless readyTimeout is set', async (t) => {
  const timeOf = (options: object) => settingsOf(parseOptions(options), []).readyTimeout
  t.equal(timeOf({ app: '/a.js' }), Number.POSITIVE_INFINITY)
  t.equal(timeOf({ app: '/a.js', readyTimeout: 500 }), 500)
  t.ok(Number.isFinite(timeOf({ handler: '/h.js' })), 'a handler has a limit')
})
