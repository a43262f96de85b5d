/** Which releases of Node.js delay their keep-alive timer. */

import { test } from 'tap'
import { hasKeepAliveBuffer } from '../../../../../src/features/serving/http/limits/server-limits.js'

test('hasKeepAliveBuffer: from Node.js 20.18 and 22.9 on', async (t) => {
  const versions = '20.2.0 20.17.0 20.18.0 21.7.3 22.8.0 22.9.0 22.20.0 23.0.0 26.1.0'.split(' ')
  t.strictSame(
    versions.filter(hasKeepAliveBuffer),
    '20.18.0 22.9.0 22.20.0 23.0.0 26.1.0'.split(' '),
  )
})
