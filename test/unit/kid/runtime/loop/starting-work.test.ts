/**
 * Work that arrives while other work is starting waits for it, and still starts if that work
 * throws.
 */

import { test } from 'tap'
import type { Connection } from '../../../../../src/kid/runtime/loop/connection.js'
import { systemIo } from '../../../../../src/kid/runtime/loop/kid-io.js'
import { type CommandHandlers, Loop } from '../../../../../src/kid/runtime/loop/loop.js'
import type { KidStartupInfo } from '../../../../../src/kid/runtime/loop/startup-info.js'
import { newConnection } from '../scheduler/scheduler-harness.js'

/** An immediate may come before the next poll phase, depending on where the last test has ended. */
const pollEnd = () => new Promise<void>(systemIo.runAtPollEnd)

test('kid loop: if the app throws in one request, the other waiting requests still start', async (t) => {
  const watch = { start: () => {} }
  const world = { ...systemIo, setTitle: () => {}, setImmediate: () => {}, watch: () => watch }
  const inheritance = {
    number: 1,
    listeners: [],
    settings: { skipGone: 'off', serves: { kind: 'handler' }, slots: 8 },
  }
  const loop = new Loop(
    world as unknown as typeof systemIo,
    inheritance as unknown as KidStartupInfo,
    {} as CommandHandlers,
  )
  const started: string[] = []
  /** Requests a slot for a parked connection. */
  const requestSlot = (name: string, begin = () => {}) => {
    const beginWork = () => {
      started.push(name)
      begin()
    }
    const parked = { ...newConnection(1), runningWork: 0, reportedState: 'parked' }
    const connection = { ...parked, isOpen: true, beginWork }
    loop.scheduler.parkedCount++
    loop.requestSlot(connection as unknown as Connection, {} as Parameters<Loop['requestSlot']>[1])
  }
  t.throws(
    () =>
      requestSlot('first', () => {
        requestSlot('second')
        t.strictSame(started, ['first'], 'the second request waits')
        throw new Error('the app fails')
      }),
    { message: 'the app fails' },
  )
  requestSlot('third')
  await pollEnd()
  t.strictSame(started, ['first', 'second', 'third'])
  requestSlot('fourth', () => requestSlot('fifth'))
  await pollEnd()
  t.strictSame(
    started.slice(3),
    ['fourth', 'fifth'],
    'work that is requested during a start also starts',
  )
})
