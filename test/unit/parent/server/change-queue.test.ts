/** Tests the queue of reloads and upgrades: ordering, coalescing and cancellation. */

import { test } from 'tap'
import { ChangeQueue } from '../../../../src/parent/server/change-queue.js'

/** The state of a promise, without waiting for it: `done`, `pending` or the error message. */
async function promiseState(promise: Promise<void>): Promise<string> {
  const pending = new Promise<string>((resolve) => setImmediate(() => resolve('pending')))
  return Promise.race([
    promise.then(
      () => 'done',
      (error: Error) => error.message,
    ),
    pending,
  ])
}

/** Runs all pending microtasks. */
const flushMicrotasks = () => new Promise((resolve) => setImmediate(resolve))

/*
 * Each row has the steps in order, and what runs as a result. `reload` and `upgrade` request a
 * change, and are numbered. `more` adds a kid, which must wait for reloads. `begun` applies the
 * options of the current reload, `end` and `fail` finish the current change, and `park` cancels
 * reloads.
 */
const rows: readonly (readonly [under: string, asked: string, happens: string])[] = [
  ['nothing', 'reload', 'reload1'],
  ['nothing', 'upgrade', 'upgrade1'],
  ['nothing', 'more', 'more1'],
  ['nothing', 'park', ''],

  ['a reload', 'reload reload', 'reload1'],
  ['a reload', 'reload reload reload reload end', 'reload1 reload4'],
  ['a reload', 'reload reload fail', 'reload1 reload2'],
  ['a reload', 'reload upgrade', 'reload1'],
  ['a reload', 'reload upgrade end', 'reload1 upgrade2'],
  ['a reload', 'reload upgrade reload end end', 'reload1 upgrade2 reload3'],
  ['a reload', 'reload reload upgrade reload end end', 'reload1 reload4 upgrade3'],
  ['a reload', 'reload park', 'reload1'],
  ['a reload', 'reload reload upgrade park', 'reload1 upgrade3'],
  ['a reload', 'reload park reload', 'reload1 reload2'],

  ['a reload that reads its options', 'reload more more', 'reload1'],
  ['a reload that reads its options', 'reload more more begun', 'reload1 more2 more3'],
  ['a reload that reads its options', 'reload more end', 'reload1 more2'],
  ['a reload that reads its options', 'reload more fail', 'reload1 more2'],
  ['a reload that reads its options', 'reload more park', 'reload1'],
  ['a reload that reads its options', 'reload more reload begun', 'reload1'],
  ['a reload that reads its options', 'reload more reload end begun', 'reload1 reload3 more2'],

  ['a reload that starts kids', 'reload begun more', 'reload1 more2'],
  ['a reload that starts kids', 'reload begun reload more end', 'reload1 reload2'],
  ['a reload that starts kids', 'reload begun reload more end begun', 'reload1 reload2 more3'],

  ['a reload', 'reload reload rollback end end', 'reload1 reload2 rollback3'],
  ['a reload', 'reload reload rollback reload end end', 'reload1 rollback3 reload4'],
  ['a reload', 'reload rollback reload rollback end end', 'reload1 reload3 rollback4'],
  ['a reload', 'reload upgrade reload upgrade end end', 'reload1 upgrade4 reload3'],
  ['a reload', 'reload rollback park end', 'reload1'],
  ['a rollback', 'rollback more begun', 'rollback1 more2'],

  ['an upgrade', 'upgrade reload', 'upgrade1'],
  ['an upgrade', 'upgrade park reload', 'upgrade1'],
  ['an upgrade', 'upgrade reload fail', 'upgrade1 reload2'],
  ['an upgrade', 'upgrade more', 'upgrade1 more2'],
  ['an upgrade', 'upgrade reload more end begun', 'upgrade1 reload2 more3'],
  ['an upgrade', 'upgrade reload park end', 'upgrade1'],
]

for (const [situation, steps, expected] of rows) {
  test(`ChangeQueue: while ${situation} is running, "${steps}" runs the expected changes in order`, async (t) => {
    const queue = new ChangeQueue()
    const events: string[] = []
    let number = 0
    let end = (_?: Error) => {}
    const createChange = (name: string) => () => {
      events.push(name)
      return new Promise<void>((resolve, reject) => {
        end = (error) => (error === undefined ? resolve() : reject(error))
      })
    }
    for (const word of steps.split(' ')) {
      if (word === 'begun') queue.markOptionsApplied()
      else if (word === 'end') end()
      else if (word === 'fail') end(new Error('failed'))
      else if (word === 'park') queue.cancelReloads(new Error('parked'))
      else {
        const name = `${word}${++number}`
        if (word === 'more') queue.runAfterQueuedReloads(() => events.push(name))
        else void queue.enqueue(word as 'reload' | 'rollback' | 'upgrade', createChange(name))
      }
      await flushMicrotasks()
    }
    t.equal(events.join(' '), expected)
  })
}

test('ChangeQueue: a change starts synchronously if nothing is running', async (t) => {
  const queue = new ChangeQueue()
  const startedChanges: string[] = []
  const result = queue.enqueue('reload', async () => void startedChanges.push('it'))
  t.same(startedChanges, ['it'])
  t.equal(queue.isPending('reload'), true)
  t.equal(await promiseState(result), 'done')
  t.equal(queue.isPending('reload'), false)
})

test('ChangeQueue: each caller gets the result of the change that ran for its request', async (t) => {
  const queue = new ChangeQueue()
  let rejectChange = (_: Error) => {}
  const failingChange = () => new Promise<void>((_, reject) => (rejectChange = reject))
  const first = queue.enqueue('reload', failingChange)
  const laterReloads = Array.from({ length: 100 }, () => queue.enqueue('reload', async () => {}))
  t.equal(await promiseState(first), 'pending')
  t.equal(await promiseState(laterReloads[0] as Promise<void>), 'pending')
  rejectChange(new Error('no'))
  t.equal(await promiseState(first), 'no')
  for (const laterReload of laterReloads) t.equal(await promiseState(laterReload), 'done')
})

test('ChangeQueue: a canceled change is aborted, and its late completion is ignored', async (t) => {
  const queue = new ChangeQueue()
  const changeFinishers: (() => void)[] = []
  const signals: AbortSignal[] = []
  const change = (signal: AbortSignal) => {
    signals.push(signal)
    return new Promise<void>((resolve) => changeFinishers.push(resolve))
  }
  const [first, waiting] = [queue.enqueue('reload', change), queue.enqueue('reload', change)]
  t.equal(signals[0]?.aborted, false)
  queue.cancelReloads(new Error('parked'))
  t.equal(await promiseState(first), 'parked')
  t.equal(await promiseState(waiting), 'parked')
  t.equal(signals[0]?.aborted, true)
  const nextReload = queue.enqueue('reload', change)
  changeFinishers[0]?.()
  t.equal(await promiseState(nextReload), 'pending')
  t.equal(queue.isPending('reload'), true)
  changeFinishers[1]?.()
  t.equal(await promiseState(nextReload), 'done')
})

test('ChangeQueue: reports what is pending, and each new change that waits for a reload', async (t) => {
  for (const [kinds, expected] of [
    [[], [undefined, false, false, false, 0]],
    [['rollback'], ['rollback', true, false, false, 0]],
    [['upgrade'], ['upgrade', false, true, false, 0]],
    [
      ['upgrade', 'reload'],
      ['upgrade', true, true, true, 0],
    ],
    [
      ['reload', 'upgrade', 'upgrade'],
      ['reload', true, true, true, 1],
    ],
  ] as const) {
    let awaitedCount = 0
    const queue = new ChangeQueue(() => awaitedCount++)
    for (const kind of kinds) void queue.enqueue(kind, () => new Promise(() => {}))
    const pending = [queue.isPending('reload'), queue.isPending('upgrade')]
    t.strictSame(
      [queue.currentKind, ...pending, queue.hasQueuedChange, awaitedCount],
      expected,
      kinds.join(),
    )
  }
})

test('ChangeQueue: an urgent change hurries each change before it, and none after it', async (t) => {
  const events: string[] = []
  const queue = new ChangeQueue(undefined, undefined, () => events.push('hurry'))
  const enqueue = (kind: 'reload' | 'rollback' | 'upgrade', isUrgent: boolean) =>
    queue.enqueue(kind, async () => void events.push(kind), { isUrgent })
  await Promise.all([
    enqueue('reload', false),
    enqueue('reload', false),
    enqueue('rollback', true),
    enqueue('upgrade', false),
  ])
  t.equal(events.join(' '), 'reload hurry hurry reload hurry rollback upgrade')
  events.length = 0
  await Promise.all([enqueue('upgrade', true), enqueue('reload', true), enqueue('reload', false)])
  t.equal(events.join(' '), 'upgrade hurry hurry reload', 'a merged change stays urgent')
})
