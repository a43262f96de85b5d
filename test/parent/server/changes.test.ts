/** Tests the queue of reloads and upgrades: ordering, coalescing and cancellation. */

import t from 'tap'
import { Changes } from '../../../src/parent/server/changes.js'

/** The state of a promise, without waiting for it: `done`, `pending` or the error message. */
async function fate(promise: Promise<void>): Promise<string> {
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
const settled = () => new Promise((resolve) => setImmediate(resolve))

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
  ['a reload', 'reload rollback park end', 'reload1'],
  ['a rollback', 'rollback more begun', 'rollback1 more2'],

  ['an upgrade', 'upgrade reload', 'upgrade1'],
  ['an upgrade', 'upgrade reload fail', 'upgrade1 reload2'],
  ['an upgrade', 'upgrade more', 'upgrade1 more2'],
  ['an upgrade', 'upgrade reload more end begun', 'upgrade1 reload2 more3'],
  ['an upgrade', 'upgrade reload park end', 'upgrade1'],
]

for (const [under, asked, happens] of rows) {
  t.test(`ChangeQueue: while ${under} is running: ${asked}`, async (t) => {
    const turns = new Changes()
    const happened: string[] = []
    let number = 0
    let end = (_?: Error) => {}
    const change = (name: string) => () => {
      happened.push(name)
      return new Promise<void>((resolve, reject) => {
        end = (error) => (error === undefined ? resolve() : reject(error))
      })
    }
    for (const word of asked.split(' ')) {
      if (word === 'begun') turns.inForce()
      else if (word === 'end') end()
      else if (word === 'fail') end(new Error('failed'))
      else if (word === 'park') turns.takeBackReloads(new Error('parked'))
      else {
        const name = `${word}${++number}`
        if (word === 'more') turns.afterReloads(() => happened.push(name))
        else void turns.ask(word as 'reload' | 'rollback' | 'upgrade', change(name))
      }
      await settled()
    }
    t.equal(happened.join(' '), happens)
  })
}

t.test('ChangeQueue: a change starts synchronously if nothing is running', async (t) => {
  const turns = new Changes()
  const begun: string[] = []
  const asked = turns.ask('reload', async () => void begun.push('it'))
  t.same(begun, ['it'])
  t.equal(turns.isAsked('reload'), true)
  t.equal(await fate(asked), 'done')
  t.equal(turns.isAsked('reload'), false)
})

t.test(
  'ChangeQueue: each caller gets the result of the change that ran for its request',
  async (t) => {
    const turns = new Changes()
    let fail = (_: Error) => {}
    const failing = () => new Promise<void>((_, reject) => (fail = reject))
    const first = turns.ask('reload', failing)
    const others = Array.from({ length: 100 }, () => turns.ask('reload', async () => {}))
    t.equal(await fate(first), 'pending')
    t.equal(await fate(others[0] as Promise<void>), 'pending')
    fail(new Error('no'))
    t.equal(await fate(first), 'no')
    for (const other of others) t.equal(await fate(other), 'done')
  },
)

t.test(
  'ChangeQueue: a canceled change is aborted, and its late completion is ignored',
  async (t) => {
    const turns = new Changes()
    const ends: (() => void)[] = []
    const given: AbortSignal[] = []
    const change = (signal: AbortSignal) => {
      given.push(signal)
      return new Promise<void>((resolve) => ends.push(resolve))
    }
    const [first, waiting] = [turns.ask('reload', change), turns.ask('reload', change)]
    t.equal(given[0]?.aborted, false)
    turns.takeBackReloads(new Error('parked'))
    t.equal(await fate(first), 'parked')
    t.equal(await fate(waiting), 'parked')
    t.equal(given[0]?.aborted, true)
    const next = turns.ask('reload', change)
    ends[0]?.()
    t.equal(await fate(next), 'pending')
    t.equal(turns.isAsked('reload'), true)
    ends[1]?.()
    t.equal(await fate(next), 'done')
  },
)
