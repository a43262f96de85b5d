/** Which binaries `npm pack` keeps in prebuilds/. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { hasCurrentPrebuilds, stampPrebuilds } from '../../src/native/release/stamp.mjs'

test('prebuilds count as current only until a native source changes', async (t) => {
  const home = t.testdir({ prebuilds: {}, src: { native: {}, tools: {} } })
  t.equal(hasCurrentPrebuilds(home), false, 'not without a stamp')
  for (const file of ['native/a.c', 'native/a.h', 'native/binding.gyp', 'tools/b.c']) {
    stampPrebuilds(home)
    writeFileSync(join(home, 'src/index.ts'), file)
    t.equal(hasCurrentPrebuilds(home), true, 'TypeScript does not count')
    writeFileSync(join(home, 'src', file), 'changed')
    t.equal(hasCurrentPrebuilds(home), false, file)
  }
})
