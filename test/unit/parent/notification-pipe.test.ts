/** Both ends of a notification pipe, in one process. */

import { type Test, test } from 'tap'
import { RefusalReporter } from '../../../src/features/serving/client-limits/kid/refusal-reporter.js'
import { NotificationWriter } from '../../../src/kid/runtime/notification-writer.js'
import { NotificationPipe } from '../../../src/parent/kids/notification-pipe.js'
import type { NotificationHandlers } from '../../../src/parent/kids/spawn/kid-resource.js'
import { maxNotificationBytes } from '../../../src/protocol/notifications.js'
import {
  close,
  isReadable,
  openPipe,
  openSocketPair,
  tryDuplicate,
  write,
} from '../../../src/system/descriptors.js'
import { waitUntil } from '../../support/harness/processes.js'

/** What a cluster worker or a kid of another user has instead of a pipe. */
function openSockets() {
  const [readFd, writeFd] = openSocketPair()
  return { readFd, writeFd }
}

function connect(t: Test, handlers: NotificationHandlers[] = [], open = openPipe) {
  const received: string[] = []
  const ends = open()
  const pipe = new NotificationPipe(
    [{ drainCut: ({ message }) => received.push(message) }, ...handlers],
    (detail) => received.push(`violation: ${detail}`),
    () => ends,
  )
  const notificationFd = tryDuplicate(pipe.fds.notificationFd)
  pipe.start()
  t.teardown(() => {
    pipe.onReaped()
    close(notificationFd)
  })
  const writer = new NotificationWriter({ ...pipe.settings(), notificationFd })
  return {
    pipe,
    writer,
    received,
    hasInput: () => isReadable(ends.readFd),
    cut: (message: string) => writer.send({ type: 'drainCut', message }),
    writeRaw: (data: string | Buffer) => write(notificationFd, Buffer.from(data)),
  }
}

test('notification pipe: delivers in order, also a line that arrives in pieces', async (t) => {
  const { pipe, received, cut, writeRaw } = connect(t)
  const line = Buffer.from('{"type":"drainCut","message":"\u{1f600}"}\n')
  cut('first')
  writeRaw(line.subarray(0, -5))
  await waitUntil(() => received.length > 0, 'the first notification')
  writeRaw(line.subarray(-5))
  pipe.readPending()
  t.strictSame(received, ['first', '\u{1f600}'])
})

test('notification pipe: a kid writes no line without a handler, and none that is too long', async (t) => {
  const { writer, hasInput } = connect(t, [{ fileLoaded() {} }])
  writer.send({ type: 'appLoaded' })
  writer.send({ type: 'fileLoaded', path: '/'.repeat(maxNotificationBytes), version: '' })
  t.equal(hasInput(), false)
})

for (const [line, expected] of [
  ['{"type":"drainCut"}', 'after'],
  ['junk\njunk', 'violation: a notification is not JSON'],
  ['1'.repeat(maxNotificationBytes), 'violation: a notification is too long'],
] as const) {
  test(`notification pipe: a bad line is followed by "${expected}"`, async (t) => {
    const { pipe, received, cut, writeRaw } = connect(t)
    cut('before')
    writeRaw(`${line}\n`)
    cut('after')
    pipe.readPending()
    t.strictSame(received, ['before', expected])
  })
}

test('notification pipe: a handler that reads the pipe changes no order', async (t) => {
  const appLoaded = () => {
    cut('second')
    pipe.readPending()
  }
  const { pipe, writer, received, cut } = connect(t, [{ appLoaded }])
  writer.send({ type: 'appLoaded' })
  cut('first')
  pipe.readPending()
  await waitUntil(() => received.length === 2, 'both notifications')
  t.strictSame(received, ['first', 'second'])
})

for (const open of [openPipe, openSockets]) {
  test(`notification pipe: a flood of refusals blocks no kid, and all count (${open.name})`, async (t) => {
    let total = 0
    const connectionsRefused = ({ count }: { count: number }) => (total += count)
    const { writer } = connect(t, [{ connectionsRefused }], open)
    const refusals = new RefusalReporter(writer)
    // The parent's end is not read during this loop.
    for (let i = 0; i < 20_000; i++) refusals.report('allowFrom', '::1')
    await waitUntil(() => total >= 20_000, 'all refusals')
    t.equal(total, 20_000)
  })
}

test('notification pipe: a kid goes on after the parent has closed its end', async (t) => {
  const { pipe, writer, received } = connect(t)
  pipe.onReaped()
  t.equal(writer.trySend({ type: 'drainCut', message: 'late' }), true)
  t.strictSame(received, [])
})
