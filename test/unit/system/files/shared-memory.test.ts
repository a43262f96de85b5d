/** Shared memory, with and without memfd_create. */

import fs, { fstatSync, readFileSync } from 'node:fs'
import { test } from 'tap'
import { close, mapFile } from '../../../../src/system/descriptors.js'
import { hasFacility } from '../../../../src/system/facilities.js'
import { openSharedMemory } from '../../../../src/system/files/shared-memory.js'
import { listOpenFds } from '../../../support/harness/processes.js'
import { replaceProperties } from '../../../support/harness/replace.js'
import { failsWith, fakeCalls, throwsErrno } from '../fakes.js'

hasFacility('memfd')

test('openSharedMemory: without a memfd, gives an unlinked file that has no holes', async (t) => {
  fakeCalls(t, { memoryFile: failsWith('ENOTSUP') })
  const fd = openSharedMemory(8_192) as number
  t.teardown(() => close(fd))
  const { nlink, size, mode, blocks } = fstatSync(fd)
  t.strictSame([nlink, size, mode & 0o777, blocks > 0], [0, 8_192, 0o600, true])
  Buffer.from(mapFile(fd, 8_192) as ArrayBuffer).write('shared')
  t.match(readFileSync(`/proc/self/fd/${fd}`, 'latin1'), /^shared\0+$/)
})

test('openSharedMemory: gives undefined, and leaks nothing, if no file can be filled', async (t) => {
  const before = listOpenFds()
  replaceProperties(t, fs, { ftruncateSync: throwsErrno('EFBIG') })
  t.equal(openSharedMemory(1), undefined)
  fakeCalls(t, { memoryFile: failsWith('ENOTSUP') })
  for (const failure of [
    { writeFileSync: throwsErrno('ENOSPC') },
    { mkdtempSync: throwsErrno('EROFS') },
  ]) {
    replaceProperties(t, fs, failure)
    t.equal(openSharedMemory(1), undefined)
  }
  t.strictSame(listOpenFds(), before)
})
