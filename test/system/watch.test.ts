/** The readability watch: when it calls, when it no longer does, and that it lets go. */

import { createServer } from 'node:net'
import t, { type Test } from 'tap'
import { close, openPipe, read, writeText } from '../../src/system/descriptors.js'
import { negated } from '../../src/system/errno.js'
import { Watch } from '../../src/system/watch.js'
import { descriptorsOf } from '../harness/processes.js'
import { collect, pollHandles, sameDescriptors, someTurns, soon, until } from './observe.js'
import { pipe } from './sockets.js'

const before = descriptorsOf()
const nothingIsLeft = sameDescriptors()
const handlesBefore = pollHandles()
const buffer = Buffer.alloc(64)

/** A pipe with a watch on its reading end that counts its calls. */
function watched(t: Test, then = () => {}) {
  const ends = pipe(t)
  const seen = { calls: 0 }
  const watch = new Watch(ends.readFd, () => {
    seen.calls++
    then()
  })
  t.teardown(() => watch.close())
  return { seen, watch, ...ends }
}

t.test(
  'it calls while it is started and there is something to read, until it is closed',
  async (t) => {
    const { seen, watch, readFd, writeFd } = watched(t)
    for (const [words, started, calls] of [
      ['write', false, false],
      ['start', true, true],
      ['read', true, false],
      ['write', true, true],
      ['stop', false, false],
      ['stop start start', true, true],
      ['stop stop start close close start stop unref ref', false, false],
    ] as const) {
      seen.calls = 0
      for (const word of words.split(' ')) {
        if (word === 'write') writeText(writeFd, 'idle 1\n')
        else if (word === 'read') read(readFd, buffer)
        else watch[word as 'start' | 'stop' | 'close' | 'ref' | 'unref']()
      }
      t.equal(watch.started, started, words)
      await (calls ? until(() => seen.calls >= 3) : someTurns())
      t.equal(seen.calls > 0, calls, words)
    }
  },
)

t.test('it may be closed inside its own callback, and its descriptor too', async (t) => {
  const { readFd, writeFd } = openPipe()
  let calls = 0
  const watch = new Watch(readFd, () => {
    calls++
    watch.close()
    close(readFd)
  })
  watch.start()
  writeText(writeFd, 'idle 1\n')
  await until(() => calls > 0)
  await someTurns()
  t.equal(calls, 1)
  close(writeFd)
})

t.test('one watch may close another that is ready in the same turn', async (t) => {
  const closeAll = () => {
    for (const { watch } of all) watch.close()
  }
  const all = [watched(t, closeAll), watched(t, closeAll)]
  for (const { watch } of all) watch.start()
  for (const { writeFd } of all) writeText(writeFd, 'idle 1\n')
  await until(() => all.some(({ seen }) => seen.calls > 0))
  await someTurns()
  t.strictSame(all.map(({ seen }) => seen.calls).sort(), [0, 1])
})

t.test('an error state is told once, and the watch has stopped', async (t) => {
  const { readFd, writeFd } = openPipe()
  const statuses: number[] = []
  // A writing end whose reader has gone: the only error state that a pipe has.
  const watch = new Watch(writeFd, (status) => statuses.push(status))
  watch.start()
  close(readFd)
  await until(() => statuses.length > 0)
  await someTurns()
  t.same(statuses, [negated('EBADF')])
  t.equal(watch.started, false)
  watch.close()
  close(writeFd)
})

t.test('what cannot be watched throws, and leaves no handle', async (t) => {
  await until(() => pollHandles() === handlesBefore)
  t.throws(() => new Watch(9999, () => {}), { code: 'EBADF' })
  const server = createServer()
  await soon(new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve)))
  const listening = descriptorsOf().filter((line) => !before.includes(line) && /socket/.test(line))
  t.equal(listening.length, 1)
  t.throws(() => new Watch(Number.parseInt(listening[0] ?? '', 10), () => {}), { code: 'EEXIST' })
  await soon(new Promise((resolve) => server.close(resolve)))
  t.equal(pollHandles(), handlesBefore)
})

t.test('of two watches on a descriptor only one can be started', async (t) => {
  const { readFd, watch } = watched(t)
  const second = new Watch(readFd, () => {})
  watch.start()
  t.throws(() => second.start(), { code: 'EEXIST' })
  t.equal(second.started, false)
  watch.stop()
  second.start()
  second.close()
})

t.test('a closed watch gives back its handle and its closure', async (t) => {
  const { readFd } = pipe(t)
  const refs: WeakRef<object>[] = []
  // A function of its own: the frame of this one would keep the last of them.
  const openAndClose = () => {
    const closure = () => {}
    refs.push(new WeakRef(closure))
    const watch = new Watch(readFd, closure)
    watch.start()
    watch.close()
  }
  for (let n = 0; n < 100; n++) openAndClose()
  await until(() => pollHandles() === handlesBefore)
  await until(() => {
    collect()
    return refs.every((ref) => ref.deref() === undefined)
  })
})

t.test('no descriptor is left open', nothingIsLeft)
