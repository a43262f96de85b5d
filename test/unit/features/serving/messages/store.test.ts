/** The shared store: values, counters, expiry and limits. */

import { Socket } from 'node:net'
import { test } from 'tap'
import { encodeFrame } from '../../../../../src/features/serving/messages/ipc/frames.js'
import { createStoreClient } from '../../../../../src/features/serving/messages/kid/store.js'
import { Store } from '../../../../../src/features/serving/messages/parent/store.js'
import {
  inheritStore,
  sendStoreToNewParent,
} from '../../../../../src/features/serving/messages/parent/store-handover.js'
import { openSocketPair } from '../../../../../src/system/descriptors.js'

test('Store: sets, gets, compares and deletes values', async (t) => {
  const store = new Store()
  t.equal(store.get('a'), undefined)
  store.set('a', { list: [1] })
  store.get('a').list.push(2)
  t.strictSame(store.get('a'), { list: [1] }, 'mutating a returned value does not change the store')
  t.equal(store.compareAndSet('a', { list: [2] }, 0), false)
  t.equal(store.compareAndSet('a', new Uint8Array(1), 0), false)
  const nullProtoObject = Object.assign(Object.create(null), { list: [1], left: undefined })
  t.equal(
    store.compareAndSet('a', nullProtoObject, nullProtoObject),
    true,
    'only what JSON keeps is compared',
  )
  t.equal(store.compareAndSet('a', { list: [1] }, null), true)
  t.equal(store.compareAndSet('a', undefined, 1), false)
  t.equal(store.compareAndSet('b', undefined, 1), true)
  t.equal(store.get('a'), null)
  t.equal(store.delete('a'), true)
  t.equal(store.delete('a'), false)
  store.delete('b')
  t.strictSame(store.size, { entries: 0, bytes: 0 })
})

test('Store: a value that JSON would lose is refused, in the parent and in a kid', async (t) => {
  const store = new Store()
  const client = createStoreClient(async () => t.fail('the parent was asked'))
  for (const value of [new Map([[1, 2]]), new ArrayBuffer(1), Buffer.of(1), Uint8Array.of(1)]) {
    t.throws(() => store.set('a', value), TypeError)
    await t.rejects(client.set('a', value), TypeError)
    await t.rejects(client.compareAndSet('a', undefined, value), TypeError)
  }
})

test('Store: counters start at 0, and restart after they expire', async (t) => {
  const store = new Store()
  t.equal(store.increment('n'), 1)
  t.equal(store.increment('n', 2.5), 3.5)
  t.equal(store.increment('soon', 1, { expires: 500 }), 1)
  t.equal(
    store.increment('soon', 1, { expires: 60_000 }),
    2,
    'an increment keeps the original expiry',
  )
  while (store.get('soon') !== undefined) await new Promise(setImmediate)
  t.equal(store.increment('soon'), 1)
  store.set('text', 'x')
  t.throws(() => store.increment('text'), /its value is not a number/)
  t.throws(() => store.increment('n', Number.NaN), /its value is not a number/)
})

test('Store: a full store rejects writes and keeps its values', async (t) => {
  const store = new Store({ entries: 2, bytes: 100 })
  store.set('a', 1)
  store.set('b', 2, { expires: 1 })
  while (store.get('b') !== undefined) await new Promise(setImmediate)
  store.set('b', 2, { expires: 1 })
  for (const deadline = performance.now() + 2; performance.now() < deadline; );
  store.set('c', 3)
  t.equal(store.get('c'), 3, 'an expired value makes room')
  t.throws(() => store.set('d', 4), /the store is full/)
  t.throws(() => store.set('c', 'x'.repeat(50)), /the store is full/)
  t.equal(store.get('c'), 3)
  store.set('c', 4)
  t.equal(store.get('c'), 4)
})

test('Store: invalid keys, values and operations are rejected', async (t) => {
  const store = new Store()
  t.throws(() => store.set('x'.repeat(1_025), 1), /at most 1024 characters/)
  t.throws(() => store.set('a', undefined), /serializable as JSON/)
  t.throws(() => store.set('a', Buffer.of(1)), /serializable as JSON/)
  t.throws(() => store.set('a', 1, { expires: -1 }), /expires must be/)
  for (const question of [undefined, null, 7, {}, { do: 'drop' }, { do: 'set', key: 7, value: 1 }])
    t.throws(() => store.executeRequest(question as never), TypeError)
  t.equal(store.executeRequest({ do: 'increment', key: 'constructor' }), 1)
})

test('Store: toSetRequests() exports the values with their remaining lifetime, for another store', async (t) => {
  const [old, successor] = [new Store(), new Store()]
  old.set('a\n"\u2028', { list: [null, '\\'] })
  old.set('soon', 1, { expires: 500 })
  old.set('later', 2, { expires: 60_000 })
  for (const question of old.toSetRequests())
    successor.executeRequest(JSON.parse(JSON.stringify(question)))
  t.strictSame(successor.size, old.size)
  t.strictSame(successor.get('a\n"\u2028'), { list: [null, '\\'] })
  while (successor.get('soon') !== undefined) await new Promise(setImmediate)
  t.equal(successor.get('later'), 2)
  t.equal([...old.toSetRequests()].length, 2)
})

test('messages and store: a deeply nested value gets a sentence, not a RangeError', async (t) => {
  const nest = (levels: number) => JSON.parse('['.repeat(levels) + ']'.repeat(levels))
  const refusal = { name: 'TypeError', message: 'the value is too deeply nested for JSON' }
  // Node.js 26 serializes plain data without recursion, but not a value that has a toJSON method.
  const deep = [new Date(0), nest(100_000)]
  for (const kind of ['message', 'question', 'answer'] as const)
    t.throws(() => encodeFrame(kind, 'a', 1, deep), refusal, kind)
  await t.rejects(createStoreClient(async () => {}).set('a', deep), refusal)
  // Where each step overflows depends on the version of Node.js.
  const outcomes = new Set<string>()
  for (let levels = 1_000; levels <= 20_000; levels += 500) {
    const store = new Store()
    try {
      store.set('a', nest(levels))
      outcomes.add(`${store.compareAndSet('a', nest(levels), 1)}`)
    } catch (error) {
      outcomes.add((error as Error).message)
    }
  }
  t.strictSame([...outcomes], ['true', refusal.message])
})

test('store handover: the new parent takes what fits, and counts the rest', async (t) => {
  const oldStore = new Store()
  for (const key of ['a', 'b', 'c']) oldStore.set(key, { is: key })
  const successor = new Store({ entries: 2, bytes: 1_000 })
  const [ours, theirs] = openSocketPair()
  const sent = sendStoreToNewParent(
    oldStore,
    new Socket({ fd: ours }),
    async () => {},
    () => t.fail('linked'),
  )
  t.equal(await inheritStore(successor, theirs), 1)
  await sent
  t.strictSame(
    [successor.get('a'), successor.get('b'), successor.get('c')],
    [{ is: 'a' }, { is: 'b' }, undefined],
  )
})
