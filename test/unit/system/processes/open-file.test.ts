/** What the readings of /proc/PID/fd prove about a file. */

import { test } from 'tap'
import { readOpenFileState } from '../../../../src/system/processes/open-file.js'
import { errnoError, fakeFiles } from '../fakes.js'

test('readOpenFileState: only complete readings show that a file is closed', async (t) => {
  for (const [link, expected] of [
    ['socket:[7]', 'open'],
    ['socket:[8]', 'closed'],
    [errnoError('ENOENT'), 'changing'],
    [errnoError('EACCES'), 'unreadable'],
  ] as const) {
    fakeFiles(t, { '/proc/1/fd': ['1', '10'], '/proc/1/fd/1': '/dev/null', '/proc/1/fd/10': link })
    t.equal(readOpenFileState(1, 'socket:[7]'), expected)
  }
  fakeFiles(t, { '/proc/1/fd': errnoError('EACCES'), '/proc/1/fd/1': errnoError('EACCES') })
  t.equal(readOpenFileState(1, 'socket:[7]'), 'unreadable')
})
