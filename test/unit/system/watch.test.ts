/** When a Watch calls back, when it stops, and that it frees its resources. */

import { createServer } from 'node:net'
import { type Test, test } from 'tap'
import { close, openPipe, read, writeText } from '../../../src/system/descriptors.js'
import { negatedErrno } from '../../../src/system/errno.js'
import { FdWatcher } from '../../../src/system/watch.js'
import { listOpenFds } from '../../support/harness/processes.js'
import {
  collectGarbage,
  countPollHandles,
  createDescriptorLeakCheck,
  listPollHandles,
  until,
  waitSomeTurns,
  withDefaultTimeout,
} from './observe.js'
import { openTestPipe } from './sockets.js'

const initialFds = listOpenFds()
const assertNoLeak = createDescriptorLeakCheck()
const handlesBefore = countPollHandles()
const buffer = Buffer.alloc(64)

/** A pipe whose read end has a watch that counts its callbacks. */
function watchedPipe(t: Test, onCall = () => {}) {
  const pipeEnds = openTestPipe(t)
  const counter = { calls: 0 }
  const watch = new FdWatcher(pipeEnds.readFd, () => {
    counter.calls++
    onCall()
  })
  t.teardown(() => watch.close())
  return { seen: counter, watch, ...pipeEnds }
}

test('FdWatcher: calls back while it is started and readable, until it is closed', async (t) => {
  const { seen, watch, readFd, writeFd } = watchedPipe(t)
  for (const [steps, started, calls] of [
    ['write', false, false],
    ['start', true, true],
    ['read', true, false],
    ['write', true, true],
    ['stop', false, false],
    ['stop start start', true, true],
    ['stop stop start close close start stop unref ref', false, false],
  ] as const) {
    seen.calls = 0
    for (const step of steps.split(' ')) {
      if (step === 'write') writeText(writeFd, 'idle 1\n')
      else if (step === 'read') read(readFd, buffer)
      else watch[step as 'start' | 'stop' | 'close' | 'ref' | 'unref']()
    }
    t.equal(watch.started, started, steps)
    await (calls ? until(() => seen.calls >= 3) : waitSomeTurns())
    t.equal(seen.calls > 0, calls, steps)
  }
})

test('FdWatcher: can be closed, with its descriptor, inside its own callback', async (t) => {
  const { readFd, writeFd } = openPipe()
  let calls = 0
  const watch = new FdWatcher(readFd, () => {
    calls++
    watch.close()
    close(readFd)
  })
  watch.start()
  writeText(writeFd, 'idle 1\n')
  await until(() => calls > 0)
  await waitSomeTurns()
  t.equal(calls, 1)
  close(writeFd)
})

test('FdWatcher: can close another watch that is ready in the same turn', async (t) => {
  const closeAll = () => {
    for (const { watch } of pipes) watch.close()
  }
  const pipes = [watchedPipe(t, closeAll), watchedPipe(t, closeAll)]
  for (const { watch } of pipes) watch.start()
  for (const { writeFd } of pipes) writeText(writeFd, 'idle 1\n')
  await until(() => pipes.some(({ seen }) => seen.calls > 0))
  await waitSomeTurns()
  t.strictSame(pipes.map(({ seen }) => seen.calls).sort(), [0, 1])
})

test('FdWatcher: reports an error once and stops', async (t) => {
  const { readFd, writeFd } = openPipe()
  const statuses: number[] = []
  // A write end without a reader is the only error state that a pipe has.
  const watch = new FdWatcher(writeFd, (status) => statuses.push(status))
  watch.start()
  close(readFd)
  await until(() => statuses.length > 0)
  await waitSomeTurns()
  t.same(statuses, [negatedErrno('EBADF')])
  t.equal(watch.started, false)
  watch.close()
  close(writeFd)
})

test('FdWatcher: throws for a descriptor that cannot be watched, and leaks no handle', async (t) => {
  await until(() => countPollHandles() === handlesBefore)
  t.throws(() => new FdWatcher(9999, () => {}), { code: 'EBADF' })
  const server = createServer()
  await withDefaultTimeout(new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve)))
  const newSocketFds = listOpenFds().filter(
    (line) => !initialFds.includes(line) && /socket/.test(line),
  )
  t.equal(newSocketFds.length, 1)
  t.throws(() => new FdWatcher(Number.parseInt(newSocketFds[0] ?? '', 10), () => {}), {
    code: 'EEXIST',
  })
  await withDefaultTimeout(new Promise((resolve) => server.close(resolve)))
  t.equal(countPollHandles(), handlesBefore)
})

test('FdWatcher: only one of two watches on a descriptor can be started', async (t) => {
  const { readFd, watch } = watchedPipe(t)
  const second = new FdWatcher(readFd, () => {})
  watch.start()
  t.throws(() => second.start(), { code: 'EEXIST' })
  t.equal(second.started, false)
  watch.stop()
  second.start()
  second.close()
})

test('FdWatcher: closing releases its handle and its callback', async (t) => {
  const { readFd } = openTestPipe(t)
  const refs: WeakRef<object>[] = []
  // A separate function, because this frame would keep the last closure alive.
  const openAndClose = () => {
    const closure = () => {}
    refs.push(new WeakRef(closure))
    const watch = new FdWatcher(readFd, closure)
    watch.start()
    watch.close()
  }
  for (let n = 0; n < 100; n++) openAndClose()
  await until(() => countPollHandles() === handlesBefore)
  await until(() => {
    collectGarbage()
    return refs.every((ref) => ref.deref() === undefined)
  })
})

test('FdWatcher: keeps the process alive only while it is referenced', async (t) => {
  const { watch } = watchedPipe(t)
  const isReferenced = () => listPollHandles().some((poll) => poll.is_active && poll.is_referenced)
  watch.start()
  t.equal(isReferenced(), true)
  t.equal(watch.unref(), watch)
  t.equal(isReferenced(), false)
  t.equal(watch.ref(), watch)
  t.equal(isReferenced(), true)
})

test('FdWatcher: can be stopped after a callback, and then calls back no more', async (t) => {
  const { seen, watch, writeFd } = watchedPipe(t, () => watch.stop())
  writeText(writeFd, 'idle 1\n')
  watch.start()
  await until(() => seen.calls > 0)
  await waitSomeTurns()
  t.equal(seen.calls, 1)
})

test('the FdWatcher tests leave no descriptor open', assertNoLeak)
