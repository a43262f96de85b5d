/** How the test runner groups files into processes. */

import { readdirSync } from 'node:fs'
import { test } from 'tap'
import { groupIntoProcesses } from './groups.mjs'

const files = readdirSync(new URL('../..', import.meta.url), { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.test.ts'))
  .map((file) => `test/${file}`)
  .sort()

test('test groups: every file is in exactly one process', async (t) => {
  const groupedFiles = groupIntoProcesses(files).flatMap((group) => group.files)
  t.strictSame(groupedFiles.sort(), files)
})

test('test groups: a new file changes neither the group nor the order of any other', async (t) => {
  const before = groupIntoProcesses(files)
  for (const folder of [
    '',
    'integration/cli/',
    'integration/process/',
    'unit/core/',
    'unit/features/serving/http/',
    'unit/system/',
    'new/',
  ]) {
    const newFile = `test/${folder}a-new-file.test.ts`
    const after = groupIntoProcesses([...files, newFile])
      .map((group) => ({ ...group, files: group.files.filter((file) => file !== newFile) }))
      .filter((group) => group.files.length > 0)
    t.equal(JSON.stringify(after), JSON.stringify(before), newFile)
  }
})
