/** Work of other clients waits for an empty stack, and anything may happen to it meanwhile. */

import { createHook } from 'node:async_hooks'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { test } from 'tap'
import { runOnEmptyStack } from '../../../../../src/kid/runtime/handler/fresh-context.js'
import { systemIo } from '../../../../../src/kid/runtime/loop/kid-io.js'
import { repeat, TestKid } from './test-kid.js'

/** Holds back the kid's work for an empty stack. The returned function runs it. */
function holdStack(kid: TestKid): () => void {
  const pendingWork: (() => void)[] = []
  kid.io.runOnEmptyStack = (work) => void pendingWork.push(work)
  return () => {
    while (pendingWork.length > 0) pendingWork.shift()?.()
  }
}

/** A kid whose only slot has just passed to the request `first`, while `second` waits. */
function passSlotOn() {
  const kid = new TestKid()
  const [connection, other] = [kid.park(), kid.park()]
  const holder = kid.accept()
  const work = connection.request('first')
  other.request('second')
  const unwind = holdStack(kid)
  holder.destroy()
  return { kid, connection, work, unwind }
}

test('runOnEmptyStack: creates nothing that an async hook sees, and runs before timers', async (t) => {
  const steps: string[] = []
  const hook = createHook({ init: (_, type) => void steps.push(type) }).enable()
  runOnEmptyStack(() => {
    void Promise.resolve().then(() => steps.push('promise'))
    process.nextTick(() => steps.push('tick'))
  })
  hook.disable()
  steps.push('caller')
  await nextTurn()
  t.strictSame(steps, ['caller', 'tick', 'promise'])
})

test("a kid's timer can still be cleared while it waits for an empty stack", async (t) => {
  const calls: string[] = []
  const timers = ['cleared', 'kept'].map((name) => systemIo.setTimeout(() => calls.push(name), 1))
  // Node.js calls this right after the timer's callback, and before any tick.
  const hook = createHook({
    after: (id) => id === Number(timers[0]) && systemIo.clearTimeout(timers[0]),
  }).enable()
  await new Promise((resolve) => setTimeout(resolve, 1))
  hook.disable()
  t.strictSame(calls, ['kept'])
})

test('queued work does not start within the call that frees its slot', async (t) => {
  const { kid, unwind } = passSlotOn()
  t.strictSame(kid.log, [])
  unwind()
  t.strictSame(kid.log, ['first'])
})

test('a request that finds a free slot starts at once, unless other work is about to', async (t) => {
  const kid = new TestKid({ slots: 2 })
  const [early, queued, late] = [kid.park(), kid.park(), kid.park()]
  const holder = kid.accept()
  const unwind = holdStack(kid)
  const work = early.request('early')
  t.strictSame(kid.log, ['early'])
  queued.request('queued')
  holder.destroy()
  early.slot.release(work)
  late.request('late')
  unwind()
  t.strictSame(kid.log, ['early', 'queued', 'late'])
})

for (const ending of ['is withdrawn', 'loses its connection']) {
  test(`work that ${ending} just before its start passes its slot on`, async (t) => {
    const { kid, connection, work, unwind } = passSlotOn()
    if (ending === 'is withdrawn') connection.slot.release(work)
    else connection.destroy()
    unwind()
    t.strictSame(kid.log, ['second'])
    t.equal(kid.loop.scheduler.activeConnectionCount, 1)
  })
}

test('work whose client half-closes just before its start still runs', async (t) => {
  const { connection, work } = passSlotOn()
  t.equal(connection.slot.clientClosed(work), true)
})

test('a standing order accepts only on an empty stack', async (t) => {
  const kid = new TestKid()
  const holder = kid.accept()
  kid.connect()
  kid.order('next')
  const unwind = holdStack(kid)
  holder.destroy()
  kid.io.endTurn()
  t.equal(kid.served.length, 1)
  unwind()
  t.equal(kid.served.length, 2)
})

test('newest-first mode starts requests on an empty stack, and one at a time', async (t) => {
  const kid = new TestKid()
  const connections = repeat(3, () => kid.park())
  const unwind = holdStack(kid)
  kid.send('lifo')
  for (const [index, connection] of connections.entries()) {
    const begin = () => {
      kid.log.push(`request ${index}`)
      connection.slot.release(work)
    }
    const work = connection.request('', { begin })
  }
  kid.io.endTurn()
  t.strictSame(kid.log, [])
  unwind()
  t.strictSame(kid.log, ['request 2', 'request 1', 'request 0'], 'all within one turn')
})
