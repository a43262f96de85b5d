/** The status page's Content-Security-Policy, without a browser. */

import { createHash } from 'node:crypto'
import { test } from 'tap'
import { readPage } from '../../../../src/features/admin/page.js'

test("status page: its policy allows exactly the page's own script and style", async (t) => {
  const { body, headers } = readPage()
  for (const tag of ['script', 'style']) {
    const [, text = ''] = String(body).split(new RegExp(`</?${tag}>`))
    const hash = createHash('sha256').update(text).digest('base64')
    t.match(headers?.['Content-Security-Policy'], `; ${tag}-src 'sha256-${hash}';`)
  }
})
