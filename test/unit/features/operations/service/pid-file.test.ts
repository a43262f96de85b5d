/** The pid file: who owns it, what is never overwritten, and how it passes to a new parent. */

import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import fs, {
  closeSync,
  existsSync,
  linkSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { UsageError } from '../../../../../src/common/errors.js'
import { PidFile } from '../../../../../src/features/operations/service/pid-file.js'
import {
  isLocked,
  lockFile,
} from '../../../../../src/features/operations/service/system/file-lock.js'
import { assertCanOpenSafely } from '../../../../../src/system/files/safe-files.js'
import { listOpenFds } from '../../../../support/harness/processes.js'
import { replaceProperties } from '../../../../support/harness/replace.js'
import { failsWith, fakeCalls, throwsErrno } from '../../../system/fakes.js'

const ownPidLine = `${process.pid}\n`

test('PidFile: replaces a stale file, and holds our pid until it is removed', async (t) => {
  const cwd = t.testdir()
  const path = join(cwd, 'p.pid')
  for (const staleContents of [undefined, '1\n', '']) {
    if (staleContents !== undefined) writeFileSync(path, staleContents)
    const file = await PidFile.acquire(path)
    const lockedMessage = `pidFile ${path} is locked by a running server, whose pid is ${process.pid}`
    await t.rejects(PidFile.acquire(path), new UsageError(lockedMessage))
    t.doesNotThrow(
      () => assertCanOpenSafely(path, `pidFile ${path}`),
      '--check works while it is held',
    )
    t.equal(readFileSync(file.path, 'utf8'), ownPidLine)
    t.equal(statSync(path).mode & 0o777, 0o644, 'others may read it, and nobody else may write it')
    t.strictSame(readdirSync(cwd), ['p.pid'], 'no temporary file is left')
    file.remove()
    t.strictSame(readdirSync(cwd), [])
  }
})

test('PidFile: pgrep -L sees its lock', async (t) => {
  const path = join(t.testdir(), 'p.pid')
  const pgrepFindsLock = () => {
    const { error, status } = spawnSync('pgrep', ['-L', '-F', path])
    return error === undefined ? status === 0 : undefined
  }
  const file = await PidFile.acquire(path)
  if (pgrepFindsLock() === undefined) t.pass('the lock', { skip: 'pgrep not installed' })
  else {
    t.equal(pgrepFindsLock(), true)
    file.remove()
    writeFileSync(path, ownPidLine)
    t.equal(pgrepFindsLock(), false, 'a live pid without the lock is not a server')
  }
})

/** The python3 arguments for a process that locks a file and exits when its stdin closes. */
function lockerArgs(path: string, mode: string, locks: string): string[] {
  const program = `from fcntl import *
import os, sys
file = open(sys.argv[1], '${mode}')
${locks}
print('held', flush=True)
sys.stdin.read()`
  return ['-c', program, path]
}

async function startLocker(args: string[]) {
  const process = spawn('python3', args, { stdio: ['pipe', 'pipe', 'inherit'] })
  await once(process.stdout, 'data')
  return async () => {
    process.stdin.end()
    await once(process, 'exit')
  }
}

test("PidFile: respects another process's lock until it exits, and that process sees ours", async (t) => {
  const path = join(t.testdir(), 'p.pid')
  writeFileSync(path, ownPidLine)
  const args = lockerArgs(path, 'r+', 'lockf(file, LOCK_EX | LOCK_NB)')
  const end = await startLocker(args)
  await t.rejects(PidFile.acquire(path), { message: / is locked by a running server/ })
  await end()
  const file = await PidFile.acquire(path)
  t.match(spawnSync('python3', args, { encoding: 'utf8' }).stderr, 'BlockingIOError')
  file.remove()
})

test('PidFile: a process that can only read it cannot block a server', async (t) => {
  const path = join(t.testdir({ 'p.pid': '1\n' }), 'p.pid')
  const end = await startLocker(lockerArgs(path, 'r', 'flock(file, LOCK_EX); lockf(file, LOCK_SH)'))
  const file = await PidFile.acquire(path)
  t.equal(readFileSync(path, 'utf8'), ownPidLine)
  file.remove()
  await end()
})

test('PidFile: of many concurrent take() calls, exactly one succeeds', async (t) => {
  const path = join(t.testdir(), 'p.pid')
  const results = await Promise.allSettled(Array.from({ length: 20 }, () => PidFile.acquire(path)))
  const winners = results.filter(({ status }) => status === 'fulfilled')
  t.equal(winners.length, 1)
  for (const result of winners) if (result.status === 'fulfilled') result.value.remove()
})

test('PidFile: never overwrites a file that is not a pid file', async (t) => {
  const cwd = t.testdir({ target: '1\n', other: '1\n', directory: {}, 'server.js': 'serve()' })
  const pathTo = (name: string) => join(cwd, name)
  symlinkSync(pathTo('target'), pathTo('symlink'))
  linkSync(pathTo('other'), pathTo('hardlink'))
  execFileSync('mkfifo', [pathTo('fifo')])
  for (const [name, reason] of [
    ['symlink', 'it is a symbolic link'],
    ['hardlink', 'it has 2 hard links'],
    ['directory', 'it is a directory'],
    ['fifo', 'it is not a regular file'],
    ['server.js', 'it does not contain a pid'],
  ] as const) {
    await t.rejects(
      PidFile.acquire(pathTo(name)),
      new UsageError(`pidFile ${pathTo(name)} cannot be used: ${reason}`),
    )
  }
  await t.rejects(
    PidFile.acquire(pathTo('gone/p.pid')),
    new UsageError(`pidFile ${pathTo('gone/p.pid')} cannot be written: ENOENT`),
  )
  t.throws(
    () => assertCanOpenSafely(pathTo('gone/p.pid'), `pidFile ${pathTo('gone/p.pid')}`),
    new UsageError(`pidFile ${pathTo('gone/p.pid')} cannot be used: its directory does not exist`),
  )
  t.equal(readFileSync(pathTo('server.js'), 'utf8'), 'serve()')
  t.equal(readFileSync(pathTo('target'), 'utf8'), '1\n')
})

test('PidFile: remove() leaves a file that has replaced it', async (t) => {
  const path = join(t.testdir(), 'p.pid')
  const file = await PidFile.acquire(path)
  unlinkSync(path)
  writeFileSync(path, '1\n')
  file.remove()
  t.equal(readFileSync(path, 'utf8'), '1\n')
  const otherPidFile = await PidFile.acquire(path)
  unlinkSync(path)
  t.doesNotThrow(() => otherPidFile.remove(), 'a missing file is not an error')
})

test('PidFile: renameForUpgrade() renames it for the new parent, and each parent removes its own', async (t) => {
  const cwd = t.testdir({ 'p.pid.old': '1\n' })
  const path = join(cwd, 'p.pid')
  const oldPidFile = await PidFile.acquire(path)
  oldPidFile.renameForUpgrade()
  t.strictSame(readdirSync(cwd), ['p.pid.old'])
  oldPidFile.renameForUpgrade()
  const nextPidFile = await PidFile.acquire(path)
  t.strictSame(readdirSync(cwd), ['p.pid', 'p.pid.old'])
  t.throws(
    () => nextPidFile.renameForUpgrade(),
    new UsageError(
      `pidFile ${path}.old is locked by a running server, whose pid is ${process.pid}`,
    ),
    'one upgrade at a time',
  )
  oldPidFile.remove()
  t.strictSame(readdirSync(cwd), ['p.pid'])
  nextPidFile.renameForUpgrade()
  nextPidFile.remove()
  t.strictSame(readdirSync(cwd), [])
})

test('PidFile: restoreAfterFailedUpgrade() restores the name after the new parent has failed', async (t) => {
  const cwd = t.testdir()
  const path = join(cwd, 'p.pid')
  const oldPidFile = await PidFile.acquire(path)
  oldPidFile.restoreAfterFailedUpgrade()
  t.strictSame(readdirSync(cwd), ['p.pid'], 'takeBack() without handOver() does nothing')
  oldPidFile.renameForUpgrade()
  oldPidFile.restoreAfterFailedUpgrade()
  t.strictSame(readdirSync(cwd), ['p.pid'])
  oldPidFile.renameForUpgrade()
  const nextPidFile = await PidFile.acquire(path)
  oldPidFile.restoreAfterFailedUpgrade()
  t.strictSame(readdirSync(cwd), ['p.pid', 'p.pid.old'], 'not while the new parent holds the name')
  nextPidFile.remove()
  oldPidFile.renameForUpgrade()
  writeFileSync(path, `${process.pid}\n`)
  oldPidFile.restoreAfterFailedUpgrade()
  t.strictSame(readdirSync(cwd), ['p.pid'], "a dead parent's file is replaced")
  await t.rejects(PidFile.acquire(path), { message: / is locked by a running server/ })
  oldPidFile.remove()
  t.notOk(existsSync(path))
})

test('PidFile: a file that was deleted or replaced is left to the new parent', async (t) => {
  const cwd = t.testdir()
  const path = join(cwd, 'p.pid')
  for (const replace of [() => {}, () => writeFileSync(path, '1\n'), () => mkdirSync(path)]) {
    const file = await PidFile.acquire(path)
    unlinkSync(path)
    replace()
    const names = readdirSync(cwd)
    file.renameForUpgrade()
    file.restoreAfterFailedUpgrade()
    file.remove()
    t.strictSame(readdirSync(cwd), names)
  }
})

test('PidFile: leaves no temporary file and no descriptor, whatever the outcome', async (t) => {
  const cwd = t.testdir({ 'p.pid': '1\n', [`p.pid.${process.pid}`]: 'of a dead process' })
  const path = join(cwd, 'p.pid')
  const restore = replaceProperties(t, fs, { renameSync: throwsErrno('EROFS') })
  await t.rejects(PidFile.acquire(path), new UsageError(`pidFile ${path} cannot be written: EROFS`))
  restore()
  t.strictSame(readdirSync(cwd), ['p.pid'])
  const file = await PidFile.acquire(path)
  writeFileSync(path, '')
  await t.rejects(PidFile.acquire(path), /whose pid is not written yet/)
  file.remove()
  t.notMatch(listOpenFds().join(), cwd)
})

test('isLocked: retries after EINTR, and falls back to flock without record locks', async (t) => {
  const path = join(t.testdir({ file: '' }), 'file')
  const [holder, tester] = [openSync(path, 'r+'), openSync(path, 'r+')]
  t.teardown(() => [holder, tester].forEach((fd) => void closeSync(fd)))
  const results = (['EINTR', 'EACCES', 'ENOLCK'] as const).map((errno) => failsWith(errno)())
  fakeCalls(t, { lockRecord: () => results.shift() ?? failsWith('EINVAL')() })
  t.strictSame([isLocked(tester), isLocked(tester)], [true, false])
  lockFile(holder)
  t.strictSame([isLocked(tester), isLocked(holder)], [true, false])
})
