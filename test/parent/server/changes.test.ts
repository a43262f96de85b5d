/** The queue of reloads and upgrades: what is asked for while what is under way, and what comes of it; run with the other tests. */

import t from 'tap'
import { Changes } from '../../../src/parent/server/changes.js'

/** What a promise has come to, without waiting for it. */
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

/** Lets everything happen that needs no further event. */
const settled = () => new Promise((resolve) => setImmediate(resolve))

/*
 * What is asked for, in order, and what happens. `reload` and `upgrade` are asked for and numbered; `more` is one kid
 * more, which is to come after reloads. `begun` puts the options of the present reload in force, `end` and `fail` end the
 * present change, and `park` takes reloads back.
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
  t.test(`while ${under} is under way: ${asked}`, async (t) => {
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

t.test('a change that is asked for while nothing is under way begins at once', async (t) => {
  const turns = new Changes()
  const begun: string[] = []
  const asked = turns.ask('reload', async () => void begun.push('it'))
  t.same(begun, ['it'])
  t.equal(turns.isAsked('reload'), true)
  t.equal(await fate(asked), 'done')
  t.equal(turns.isAsked('reload'), false)
})

t.test('whoever has asked hears what has come of the change that was made for it', async (t) => {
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
})

t.test('a change that is taken back learns it, and its late end concerns nobody', async (t) => {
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
})
