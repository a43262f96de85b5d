/** `writeNoWait` on real descriptors that lack O_NONBLOCK. */

import { release } from 'node:os'
import { test } from 'tap'
import { binding } from '../../../src/system/binding.js'
import {
  close,
  isNonBlocking,
  openPipe,
  openSocketPair,
  read,
  writeNoWait,
} from '../../../src/system/descriptors.js'
import { replaceProperties } from '../../support/harness/replace.js'

const line = Buffer.from(`${'x'.repeat(4_095)}\n`)

for (const [kind, minLinux, open] of [
  ['socket', '4.14', openSocketPair],
  ['pipe', '6.4', () => Object.values(openPipe())],
] as const) {
  const isSupported =
    process.platform === 'linux' && release().localeCompare(minLinux, 'en', { numeric: true }) >= 0
  const skip = !isSupported && `needs Linux ${minLinux}`
  test(`writeNoWait: a full ${kind} takes nothing, and a closed one fails`, { skip }, async (t) => {
    const [readFd, writeFd] = open() as [number, number]
    t.teardown(() => close(writeFd))
    const results = Array.from({ length: 1_000 }, () => writeNoWait(writeFd, line))
    t.strictSame([...new Set(results)], [line.length, 0])
    t.notOk(isNonBlocking(writeFd))
    const received = Buffer.alloc(line.length)
    read(readFd, received)
    t.ok(received.equals(line))
    close(readFd)
    t.equal(writeNoWait(writeFd, line), undefined)
  })
}

test('writeNoWait: does not throw without the addon', async (t) => {
  replaceProperties(t, binding, { writeNoWait: undefined })
  t.equal(writeNoWait(2, line), undefined)
})
