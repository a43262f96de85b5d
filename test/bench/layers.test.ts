/** Keeps the edits of the cost ladder in step with the source. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { root } from '../integration/docs/pages.js'
import { applyEdit, layers, speedPatches } from './layers.js'

void test('ladder: every edit applies to the current source', async (t) => {
  for (const { name, edit } of [...layers, ...speedPatches]) {
    if (edit === undefined) continue
    const source = readFileSync(join(root, 'src', edit.file), 'utf8')
    t.not(applyEdit(source, edit), source, name)
    t.throws(() => applyEdit('', edit), /must contain once/)
  }
})
