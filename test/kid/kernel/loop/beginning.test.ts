/**
 * Work that arrives while other work is starting waits for it, and still starts if that work
 * throws.
 */

import t from 'tap'
import type { Connection } from '../../../../src/kid/kernel/loop/connection.js'
import type { Inheritance } from '../../../../src/kid/kernel/loop/inheritance.js'
import { type Commands, Loop } from '../../../../src/kid/kernel/loop/loop.js'
import { realWorld } from '../../../../src/kid/kernel/loop/world.js'
import { newConnection } from '../book/shelf.js'

t.test('Loop: an app that throws does not lose other requests', async (t) => {
  const watch = { start: () => {} }
  const world = { ...realWorld, setTitle: () => {}, setImmediate: () => {}, watch: () => watch }
  const inheritance = {
    ...{ number: 1, listeners: [], features: new Set() },
    settings: { skipGone: 'off', serves: { kind: 'handler' }, slots: 8 },
  }
  const loop = new Loop(
    world as unknown as typeof realWorld,
    inheritance as unknown as Inheritance,
    {} as Commands,
  )
  const begun: string[] = []
  /** Requests a slot for a parked connection. */
  const ask = (name: string, begin = () => {}) => {
    const beginWork = () => {
      begun.push(name)
      begin()
    }
    const connection = { ...newConnection(1), works: 0, told: 'parked', beginWork }
    loop.book.parked++
    loop.ask(connection as unknown as Connection, {} as Parameters<Loop['ask']>[1])
  }
  t.throws(
    () =>
      ask('first', () => {
        ask('second')
        t.strictSame(begun, ['first'], 'the second request waits')
        throw new Error('the app fails')
      }),
    { message: 'the app fails' },
  )
  ask('third')
  t.strictSame(begun, ['first', 'second', 'third'])
  ask('fourth', () => ask('fifth'))
  t.strictSame(
    begun.slice(3),
    ['fourth', 'fifth'],
    'work that is requested during a start also starts',
  )
})
