/** Tests the core settings that are derived from the options. */

import t from 'tap'
import { parseOptions } from '../../src/options/parse.js'
import { buildCoreSettings } from '../../src/parent/loop/settings.js'

t.test('core settings: an app has no start timeout unless readyTimeout is set', async (t) => {
  const readyTimeoutFor = (options: object) =>
    buildCoreSettings(parseOptions(options), []).readyTimeout
  t.equal(readyTimeoutFor({ app: '/a.js' }), Number.POSITIVE_INFINITY)
  t.equal(readyTimeoutFor({ app: '/a.js', readyTimeout: 500 }), 500)
  t.ok(Number.isFinite(readyTimeoutFor({ handler: '/h.js' })), 'a handler has a limit')
})
