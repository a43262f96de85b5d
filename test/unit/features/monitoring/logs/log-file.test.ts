/** The log file: paths that are rejected, log rotation, and a full disk. */

import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  chownSync,
  closeSync,
  constants,
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  renameSync,
  rmdirSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'tap'
import { UsageError } from '../../../../../src/common/errors.js'
import { openLog } from '../../../../../src/features/monitoring/logs/in-parent.js'
import { LogFile, openLogFile } from '../../../../../src/features/monitoring/logs/log-file.js'
import { createRotation } from '../../../../../src/features/monitoring/logs/rotation.js'
import { LineWriter } from '../../../../../src/parent/reporting/line-writer.js'
import { assertCanOpenSafely } from '../../../../../src/system/files/safe-files.js'
import { listOpenFds, waitUntil } from '../../../../support/harness/processes.js'

const isRoot = process.getuid?.() === 0

test('log file: lines are appended in order, and other users cannot read it', async (t) => {
  const path = join(t.testdir(), 'l.log')
  writeFileSync(path, 'before\n')
  const file = openLogFile(path)
  for (let i = 0; i < 1_000; i++) file.write(`line ${i}\n`)
  await file.close()
  const lines = readFileSync(path, 'utf8').split('\n')
  t.strictSame(lines.slice(0, 3), ['before', 'line 0', 'line 1'])
  t.equal(lines[1_000], 'line 999')
  t.equal(file.droppedLines, 0)
  const freshPath = join(t.testdirName, 'fresh.log')
  assertCanOpenSafely(freshPath, `logFile ${freshPath}`)
  t.notOk(existsSync(freshPath), 'checking creates nothing')
  await openLogFile(freshPath).close()
  t.equal(statSync(freshPath).mode & 0o007, 0)
})

test('log file: the first line does not continue a half line of an earlier process', async (t) => {
  const path = join(t.testdir({ 'l.log': '{"stre' }), 'l.log')
  for (const open of [() => openLogFile(path), () => new LineWriter(openSync(path, 'a'))]) {
    writeFileSync(path, '{"stre')
    const writer = open()
    writer.write('first\n')
    writer.write('second\n')
    await writer.close()
    t.equal(readFileSync(path, 'utf8'), '{"stre\nfirst\nsecond\n')
  }
})

test('log file: a new file gets the mode and owner of the one it replaces', async (t) => {
  const path = join(t.testdir({ 'l.log': 'old\n' }), 'l.log')
  const attributes = () => (({ mode, uid, gid }) => [mode & 0o777, uid, gid])(statSync(path))
  if (isRoot) chownSync(path, 1, 2)
  for (const mode of [0o600, 0o664]) {
    chmodSync(path, mode)
    const expected = attributes()
    const file = openLogFile(path, undefined, 'logFile', createRotation(1, 1, t.fail))
    file.write(`${mode}\n`)
    await file.close()
    t.strictSame([readFileSync(path, 'utf8'), attributes()], [`${mode}\n`, expected])
  }
  const file = openLogFile(path)
  unlinkSync(path)
  writeFileSync(path, '', { mode: 0o600 })
  file.reopen()
  await file.close()
  t.equal(attributes()[0], 0o600, 'a file that logrotate has created is left as it is')
})

test('log file: anything but a regular file with one link is rejected and left unchanged', async (t) => {
  const cwd = t.testdir({ target: 'precious', directory: {} })
  const pathTo = (name: string) => join(cwd, name)
  symlinkSync(pathTo('target'), pathTo('symlink'))
  symlinkSync(pathTo('nowhere'), pathTo('dangling'))
  linkSync(pathTo('target'), pathTo('hardlink'))
  execFileSync('mkfifo', [pathTo('fifo'), pathTo('read')])
  // Open both ends of the FIFO, so that no open blocks.
  const reader = openSync(pathTo('read'), constants.O_RDWR | constants.O_NONBLOCK)
  t.teardown(() => closeSync(reader))
  for (const [path, reason] of [
    [pathTo('symlink'), 'it is a symbolic link'],
    [pathTo('dangling'), 'it is a symbolic link'],
    [pathTo('hardlink'), 'it has 2 hard links'],
    [pathTo('fifo'), 'it is not a regular file'],
    [pathTo('read'), 'it is not a regular file'],
    [pathTo('directory'), 'it is a directory'],
    [pathTo('gone/l.log'), 'its directory does not exist'],
    [pathTo('target/l.log'), 'its parent is not a directory'],
    ['/dev/full', 'it is not a regular file'],
  ] as const) {
    const expectedError = new UsageError(`logFile ${path} cannot be used: ${reason}`)
    t.throws(() => openLogFile(path), expectedError)
    t.throws(() => assertCanOpenSafely(path, `logFile ${path}`), expectedError)
  }
  t.equal(readFileSync(pathTo('target'), 'utf8'), 'precious')
  t.notOk(existsSync(pathTo('nowhere')))
})

test('log file: an unwritable directory is rejected', {
  skip: isRoot && 'root may write anywhere',
}, async (t) => {
  const path = join(t.testdir({ closed: {} }), 'closed/l.log')
  chmodSync(join(path, '..'), 0o500)
  const expectedError = new UsageError(`logFile ${path} cannot be used: permission denied`)
  t.throws(() => openLogFile(path), expectedError)
  t.throws(() => assertCanOpenSafely(path, `logFile ${path}`), expectedError)
  chmodSync(join(path, '..'), 0o700)
})

test('log file: after rotation the path is a new file, and no line is lost', async (t) => {
  const path = join(t.testdir(), 'l.log')
  const log = openLog({ logLevel: 'info', logFile: path })
  for (let i = 0; i < 100; i++) log.logger.info(`before ${i}`)
  await waitUntil(() => /before 99/.test(readFileSync(path, 'utf8')), 'the first lines')
  renameSync(path, `${path}.1`)
  log.logger.info('between')
  log.reopen()
  for (let i = 0; i < 100; i++) log.logger.info(`after ${i}`)
  await log.close()
  const combinedText = readFileSync(`${path}.1`, 'utf8') + readFileSync(path, 'utf8')
  const messages = combinedText
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line).msg)
  t.equal(messages.length, 202)
  t.strictSame(messages.slice(100, 104), [
    'between',
    `reopened log file ${path}`,
    'after 0',
    'after 1',
  ])
  t.match(readFileSync(path, 'utf8'), /after 99/)
  t.notMatch(readFileSync(`${path}.1`, 'utf8'), /after/)
  t.equal(log.droppedLines(), 0)
})

test('logSeverity: each line has its level as a name', async (t) => {
  const path = join(t.testdir(), 'l.log')
  const log = openLog({ logLevel: 'trace', logFile: path, logSeverity: 'on' })
  for (const level of ['trace', 'debug', 'info', 'warn', 'error', 'fatal'] as const) {
    log.logger[level](level)
  }
  log.logger.error({ severity: 'ALERT' }, 'the severity that an app gives stays')
  await log.close()
  const lines = readFileSync(path, 'utf8').trimEnd().split('\n')
  t.strictSame(
    lines.map((line) => JSON.parse(line)).map(({ level, severity }) => `${level} ${severity}`),
    [
      'trace DEBUG',
      'debug DEBUG',
      'info INFO',
      'warn WARNING',
      'error ERROR',
      'fatal CRITICAL',
      'error ALERT',
    ],
  )
  t.equal(lines.at(-1)?.split('"severity":').length, 2, 'the line has only one severity')
})

test('log file: if reopening fails, logging continues in the old file with the reason', async (t) => {
  const path = join(t.testdir(), 'l.log')
  const log = openLog({ logLevel: 'info', logFile: path })
  renameSync(path, `${path}.1`)
  mkdirSync(path)
  log.reopen()
  log.logger.info('on')
  await log.close()
  const messages = readFileSync(`${path}.1`, 'utf8').trimEnd().split('\n')
  t.strictSame(
    messages.map((line) => JSON.parse(line).msg),
    [`still writing to the old log file: logFile ${path} cannot be used: it is a directory`, 'on'],
  )
})

test('log file: repeated reopening leaks no descriptor', async (t) => {
  const path = join(t.testdir(), 'l.log')
  const file = openLogFile(path)
  const count = () => listOpenFds().filter((each) => each.endsWith(path)).length
  for (let i = 0; i < 50; i++) {
    file.write(`${i}\n`)
    file.reopen()
  }
  file.write('last\n')
  await waitUntil(() => /last/.test(readFileSync(path, 'utf8')), 'the last line')
  await waitUntil(() => count() === 1, 'the old descriptors to close')
  await file.close()
  t.equal(readFileSync(path, 'utf8').split('\n').length, 52)
})

test('log file: on a full disk, lines are dropped and counted without blocking', async (t) => {
  const file = new LogFile('/dev/full', openSync('/dev/full', 'w'))
  for (let i = 0; i < 10; i++) file.write('x\n')
  await waitUntil(() => file.droppedLines === 10, 'the lines to be lost')
  file.write('y\n')
  await file.close()
  t.equal(file.droppedLines, 11)
  file.write('z\n')
  t.equal(file.droppedLines, 12, 'a line written after close is dropped too')
})

test('log file: lines beyond the buffer limit are dropped', async (t) => {
  const path = join(t.testdir(), 'l.log')
  const file = openLogFile(path)
  const line = `${'x'.repeat(99_999)}\n`
  // The first line is written at once, and 83 more fit into the 8 MiB buffer.
  for (let i = 0; i < 93; i++) file.write(line)
  t.equal(file.droppedLines, 9)
  await file.close()
  t.equal(statSync(path).size, 84 * line.length)
})

test('log file: when the disk has room again, a line reports how many were lost', {
  skip: !isRoot && 'needs root, to mount a tiny file system',
}, async (t) => {
  // Not in tap's directory, which is removed before it could be unmounted.
  const disk = mkdtempSync(join(tmpdir(), 'preforkd-disk-'))
  let isMounted = false
  t.teardown(() => {
    if (isMounted) execFileSync('umount', ['-l', disk])
    rmdirSync(disk)
  })
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=16k', 'tmpfs', disk], { stdio: 'pipe' })
  } catch {
    t.pass('a full disk', { skip: 'this host denies mounting a tmpfs' })
    return
  }
  isMounted = true
  const path = join(disk, 'l.log')
  const ballast = join(disk, 'ballast')
  const fd = openSync(ballast, 'w')
  writeSync(fd, Buffer.alloc(8_192))
  const log = openLog({ logLevel: 'info', logFile: path })
  const text = 'x'.repeat(900)
  for (let i = 0; i < 30; i++) {
    log.logger.info(`${i} ${text}`)
    await new Promise(setImmediate)
  }
  // Wait for buffered lines too, or they would fill the disk again.
  const countWrittenLines = () => readFileSync(path, 'utf8').split('\n').length - 1
  await waitUntil(() => log.droppedLines() + countWrittenLines() === 30, 'the disk to be full')
  unlinkSync(ballast)
  closeSync(fd)
  log.logger.info('room')
  await waitUntil(() => /can be written again/.test(readFileSync(path, 'utf8')), 'the line')
  const droppedCount = log.droppedLines()
  await log.close()
  const lines = readFileSync(path, 'utf8').trimEnd().split('\n')
  const intactLines = lines.filter((line) => {
    try {
      return JSON.parse(line)
    } catch {
      return false
    }
  })
  t.ok(lines.length - intactLines.length <= 1, 'at most one line is torn')
  t.match(JSON.parse(lines.at(-1) as string), {
    level: 40,
    lost: droppedCount,
    msg: `log lines can be written again: ${droppedCount} were lost (ENOSPC)`,
  })
  t.match(JSON.parse(lines.at(-2) as string), { msg: 'room' })
  t.equal(intactLines.length - 2 + droppedCount, 30, 'each line is written or counted')
})
