/** Rotation of log files by size. */

import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { openLogFile } from '../../../../../src/features/monitoring/logs/log-file.js'
import { readOrEmpty } from '../../../../../src/system/processes/proc.js'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'
import { waitUntil } from '../../../../support/harness/processes.js'

/** Opens the file, writes one batch and closes it, so that each batch is checked on its own. */
async function append(path: string, text: string, maxFiles: number) {
  const onFailure = () => {}
  const file = openLogFile(path, undefined, 'logFile', { maxBytes: 8, maxFiles, onFailure })
  file.write(text)
  await file.close()
}

test('log rotation: files stay within the size, and the oldest is deleted', async (t) => {
  const directory = shortTempDirectory(t)
  for (const line of ['aaa', 'bbb', 'ccc', 'a long line', 'ddd', 'eee']) {
    await append(join(directory, 'log'), `${line}\n`, 2)
  }
  const files = readdirSync(directory).map((name) => [name, readOrEmpty(join(directory, name))])
  t.strictSame(Object.fromEntries(files), {
    log: 'ddd\neee\n',
    'log.1': 'a long line\n',
    'log.2': 'ccc\n',
  })
})

test('log rotation: two writers of one file rotate it once, and lose no line', async (t) => {
  const directory = shortTempDirectory(t)
  const path = join(directory, 'log')
  writeFileSync(path, 'full....\n')
  const rotation = { maxBytes: 8, maxFiles: 5, onFailure: t.fail }
  const [first, second, idle] = [1, 2, 3].map(() =>
    openLogFile(path, undefined, 'logFile', rotation),
  )
  first?.write('a\n')
  second?.write('b\n')
  await Promise.all([first?.close(), second?.close()])
  idle?.write('c\n')
  await idle?.close()
  t.strictSame(readdirSync(directory).sort(), ['log', 'log.1'])
  t.equal(readOrEmpty(`${path}.1`), 'full....\n')
  t.match(readOrEmpty(path), /^(a\nb|b\na)\nc\n$/)
})

test('log rotation: a failure is reported once, and the lines go to the old file', async (t) => {
  const path = join(shortTempDirectory(t), 'log')
  writeFileSync(path, 'full....\n')
  mkdirSync(`${path}.1`)
  const failures: string[] = []
  const onFailure = (message: string) => void failures.push(message)
  const file = openLogFile(path, undefined, 'logFile', { maxBytes: 8, maxFiles: 1, onFailure })
  file.write('a\n')
  file.write('b\n')
  await file.close()
  t.equal(readOrEmpty(path), 'full....\na\nb\n')
  t.equal(failures.length, 1)
  t.match(failures[0], /^cannot rotate .*log, so it keeps growing: EISDIR/)
})

test('log rotation: an empty file is not rotated, and a gap in the numbering is filled first', async (t) => {
  const path = join(shortTempDirectory(t), 'log')
  await append(path, 'a long first line\n', 5)
  t.notOk(existsSync(`${path}.1`))
  writeFileSync(`${path}.2`, 'old\n')
  await append(path, 'b\n', 5)
  const contents = ['', '.1', '.2', '.3'].map((suffix) => readOrEmpty(path + suffix))
  t.strictSame(contents, ['b\n', 'a long first line\n', 'old\n', ''])
})

test('log rotation: a failure that recurs after a success is reported again', async (t) => {
  const path = join(shortTempDirectory(t), 'log')
  writeFileSync(path, 'full....\n')
  let failures = 0
  const rotation = { maxBytes: 8, maxFiles: 1, onFailure: () => failures++ }
  const file = openLogFile(path, undefined, 'logFile', rotation)
  t.teardown(() => file.close())
  for (const [i, isBlocked] of [true, true, false, true].entries()) {
    rmSync(`${path}.1`, { recursive: true, force: true })
    if (isBlocked) mkdirSync(`${path}.1`)
    file.write(`line ${i}\n`)
    await waitUntil(() => readOrEmpty(path).endsWith(`line ${i}\n`), 'the line')
  }
  t.equal(failures, 2)
})
