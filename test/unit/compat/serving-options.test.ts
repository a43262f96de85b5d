/** `server.options` still has the fields that a program written for cd861ca reads. */

import { createPreforker } from 'preforkd'
import { test } from 'tap'
import { fixture } from '../../support/harness/test-process.js'

const path = fixture('handlers/speaks-scgi.js')
const none = { handler: undefined, program: undefined, kid: undefined, server: undefined }

for (const given of [
  { handler: path },
  { handler: path, protocol: 'scgi' },
  { program: 'cat' },
  { kid: ['perl', 'kid.pl'] },
  { server: 'serve' },
] as const) {
  test(`server.options has the deprecated ${Object.keys(given).join(' and ')}`, async (t) => {
    const preforker = createPreforker({ ...given, listen: 0 })
    const { handler, program, kid, server, protocol } = preforker.options
    t.strictSame(
      { handler, program, kid, server, protocol },
      { ...none, protocol: 'tcp', ...given },
    )
    t.equal(preforker.options, preforker.options)
    t.ok(Object.isFrozen(preforker.options))
    t.notOk(Object.keys(preforker.options).includes('protocol'))
  })
}
