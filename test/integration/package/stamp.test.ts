/** Tests when `npm pack` considers the binaries in prebuilds/ up to date. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { hasCurrentPrebuilds, stampPrebuilds } from '../../../src/scripts/stamp.mjs'

test('prebuilds: are up to date only until a native source file changes', async (t) => {
  const home = t.testdir({ prebuilds: {}, src: { native: {}, tools: {} } })
  t.equal(hasCurrentPrebuilds(home), false, 'not up to date without a stamp')
  for (const file of ['native/a.c', 'native/a.h', 'native/binding.gyp', 'tools/b.c']) {
    stampPrebuilds(home)
    writeFileSync(join(home, 'src/index.ts'), file)
    t.equal(hasCurrentPrebuilds(home), true, 'a TypeScript change does not invalidate them')
    writeFileSync(join(home, 'src', file), 'changed')
    t.equal(hasCurrentPrebuilds(home), false, file)
  }
})
