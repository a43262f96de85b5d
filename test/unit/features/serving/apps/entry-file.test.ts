/** The check of a program's entry script. */

import { unlinkSync } from 'node:fs'
import t from 'tap'
import { checkAppEntryFile } from '../../../../../src/features/serving/apps/entry-file.js'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'
import { listOpenFds } from '../../../../support/harness/processes.js'
import { writeFiles } from './write-files.js'

t.test('checkAppEntryFile: accepts what node runs, and names the cause otherwise', async (t) => {
  const directory = shortTempDirectory(t)
  writeFiles(directory, {
    'app/index.js': '',
    'empty/readme': '',
    'broken/package.json': '{',
    'tsx/dist/cli.mjs': '',
  })
  const check = (name: string, ...flags: string[]) =>
    checkAppEntryFile(`${directory}/${name}`, flags)
  const fdCount = listOpenFds().length
  for (const name of ['app', 'app/index', 'app/index.js']) t.equal(check(name), undefined, name)
  t.equal(listOpenFds().length, fdCount)
  t.match(check('empty'), /empty is a directory without an entry point$/)
  t.match(check('broken'), /broken cannot be run: /)
  t.match(check('tsx/dist/cli.mjs'), /use preforkd --import=tsx/)
  t.match(check('missing', '--require-like'), /missing does not exist/)
  t.equal(check('missing', '--import=loader'), undefined, 'a loader may resolve the path')
  unlinkSync(`${directory}/app/index.js`)
  t.equal(check('app'), undefined, 'a stale resolution is left to the kid')
  t.match(check('app/index.js'), /does not exist/)
})
