/** Which files a privileged parent opens, and how it explains those that it cannot use. */

import { execFileSync } from 'node:child_process'
import fs, { closeSync, constants, existsSync, linkSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { UsageError } from '../../../../src/common/errors.js'
import { assertCanOpenSafely, openSafely } from '../../../../src/system/files/safe-files.js'
import { explainUnreadableFile } from '../../../../src/system/files/unreadable.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'
import { listOpenFds } from '../../../support/harness/processes.js'
import { replaceProperties } from '../../../support/harness/replace.js'
import { throwsErrno } from '../fakes.js'

/** Creates one file of each kind, and returns a function that gives their paths. */
function createFiles(t: Test): (name: string) => string {
  const directory = shortTempDirectory(t)
  const path = (name: string) => join(directory, name)
  for (const name of ['plain', 'linked']) writeFileSync(path(name), '')
  linkSync(path('linked'), path('second name'))
  symlinkSync('plain', path('symlink'))
  symlinkSync('loop', path('loop'))
  execFileSync('mkfifo', [path('fifo')])
  return path
}

const openFdsIn = (directory: string) => listOpenFds().filter((line) => line.includes(directory))

test('openSafely and assertCanOpenSafely: refuse anything but a regular file with one hard link', async (t) => {
  const path = createFiles(t)
  for (const [name, reason] of [
    ['symlink', 'it is a symbolic link'],
    ['linked', 'it has 2 hard links'],
    ['.', 'it is a directory'],
    ['fifo', 'it is not a regular file'],
    ['none/new', 'its directory does not exist'],
    ['plain/new', 'its parent is not a directory'],
  ] as const) {
    const error = new UsageError(`log cannot be used: ${reason}`)
    t.throws(() => openSafely(path(name), constants.O_WRONLY | constants.O_CREAT, 'log'), error)
    // Node.js 20 takes ENOTDIR for a missing file, and so gets a different errno from access().
    const checkError = name === 'plain/new' ? /^log cannot be used: / : error
    t.throws(() => assertCanOpenSafely(path(name), 'log'), checkError)
  }
  t.throws(() => openSafely(path('fifo'), constants.O_RDONLY, 'log'), /not a regular file/)
  closeSync(openSafely(path('plain'), constants.O_RDONLY, 'log'))
  t.strictSame(openFdsIn(path('.')), [])
})

test('assertCanOpenSafely: accepts a new or existing file, without creating it or leaving it open', async (t) => {
  const path = createFiles(t)
  assertCanOpenSafely(path('new'), 'log')
  assertCanOpenSafely(path('plain'), 'log')
  t.notOk(existsSync(path('new')))
  t.strictSame(openFdsIn(path('.')), [])
  replaceProperties(t, fs, { accessSync: throwsErrno('EIO') })
  t.throws(() => assertCanOpenSafely(path('new'), 'log'), new UsageError('log cannot be used: EIO'))
})

test('explainUnreadableFile: names the cause, and does not wait for a FIFO', async (t) => {
  const path = createFiles(t)
  for (const [name, expected] of [
    ['plain', undefined],
    ['symlink', undefined],
    ['fifo', undefined],
    ['.', 'is a directory'],
    ['none', 'does not exist'],
    ['plain/none', 'does not exist'],
    ['loop', 'is a symbolic link loop'],
    ['x'.repeat(300), 'cannot be read: ENAMETOOLONG'],
  ] as const) {
    t.equal(explainUnreadableFile(path(name)), expected)
  }
  // Root may read every real file.
  replaceProperties(t, fs, { accessSync: throwsErrno('EACCES') })
  t.equal(explainUnreadableFile(path('plain')), 'cannot be read: permission denied')
})
