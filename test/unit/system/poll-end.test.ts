/** The place of the poll-end hook in the event loop, which depends on libuv and on Node.js. */

import { setImmediate as nextTurn } from 'node:timers/promises'
import { MessageChannel } from 'node:worker_threads'
import { type Test, test } from 'tap'
import { close, openSocketPair, writeText } from '../../../src/system/descriptors.js'
import { openPollEndHook } from '../../../src/system/poll-end.js'
import { FdWatcher } from '../../../src/system/watch.js'
import { withDefaultTimeout } from './observe.js'

/** Calls back once, in the next poll phase. */
function onNextPoll(t: Test, callback: () => void): void {
  const [readFd, writeFd] = openSocketPair()
  const watcher = new FdWatcher(readFd, () => {
    watcher.close()
    callback()
  })
  t.teardown(() => {
    watcher.close()
    close(readFd)
    close(writeFd)
  })
  watcher.start()
  writeText(writeFd, 'x')
}

/** Calls back in the close phase. */
function onClosePhase(callback: () => void): void {
  new MessageChannel().port1.once('close', callback).close()
}

const phases: Record<string, (t: Test, callback: () => void) => void> = {
  'a timer': (_, callback) => setTimeout(callback),
  'an I/O callback': onNextPoll,
  'an immediate': (_, callback) => setImmediate(callback),
  'a close event': (_, callback) => onClosePhase(callback),
  'another poll-end hook': (_, callback) => openPollEndHook(callback)(),
}

for (const [phase, runInPhase] of Object.entries(phases)) {
  test(`poll-end hook, requested from ${phase}: its immediates and close events precede all input`, async (t) => {
    const events: string[] = []
    const record = (event: string) => () => void events.push(event)
    let onInput = () => {}
    const requestCall = openPollEndHook(() => {
      onNextPoll(t, onInput)
      onClosePhase(record('close'))
      setImmediate(record('immediate'))
      queueMicrotask(record('promise'))
      process.nextTick(record('tick'))
    })
    // libuv must also run a handle first that is started again.
    for (const round of ['first', 'second']) {
      await withDefaultTimeout(
        new Promise<void>((resolve) => {
          onInput = resolve
          runInPhase(t, requestCall)
        }),
      )
      t.strictSame(events.splice(0), ['tick', 'promise', 'immediate', 'close'], `${round} call`)
    }
  })
}

test('poll-end hook: runs in the turn of the I/O callback that requests it, before older immediates', async (t) => {
  const events: string[] = []
  const requestCall = openPollEndHook(() => events.push('hook'))
  await new Promise<void>((resolve) => {
    onNextPoll(t, () => {
      setImmediate(() => resolve(void events.push('immediate')))
      requestCall()
    })
  })
  t.strictSame(events, ['hook', 'immediate'])
})

test('poll-end hook: each request is one call, and one from the hook waits for the next turn', async (t) => {
  const events: string[] = []
  const requestCall = openPollEndHook(() => {
    if (events.push('call') === 1) requestCall()
    process.nextTick(() => events.push('tick'))
  })
  await nextTurn()
  requestCall()
  requestCall()
  for (let turn = 0; turn < 3; turn++) {
    await nextTurn()
    events.push('turn')
  }
  t.equal(events.join(' '), 'call tick call tick turn call tick turn turn')
})
