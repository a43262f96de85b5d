/** How long work keeps its slot after its client has disconnected. */

import t from 'tap'
import { AbandonedWork } from '../../../../src/kid/runtime/abandoned-work.js'
import { FakeWorld } from './loop/fake-world.js'

type Row = [
  title: string,
  isAppWorking: (isGraceOver: boolean, elapsedMs: number) => boolean,
  limitMs: number | undefined,
  events: string,
]

const table: Row[] = [
  ['stops within the grace period', (isGraceOver) => !isGraceOver, undefined, 'end 500'],
  ['finishes later', (_, elapsedMs) => elapsedMs < 2_000, undefined, 'end 2000'],
  ['never finishes', () => true, undefined, 'leak 30000, end 30000'],
  ['never finishes, under a limit', () => true, 700, 'end 700, leak 30000'],
  ['finishes after a limit', (_, elapsedMs) => elapsedMs < 5_000, 700, 'end 700'],
]

for (const [title, isAppWorking, limitMs, expected] of table) {
  t.test(`AbandonedWork: an app that ${title} gives the events "${expected}"`, async (t) => {
    const world = new FakeWorld()
    const startedAt = world.now()
    const elapsedMs = () => world.now() - startedAt
    const events: string[] = []
    const record = (name: string) => () => void events.push(`${name} ${elapsedMs()}`)
    const work = new AbandonedWork(
      { isAppWorking: (isOver) => isAppWorking(isOver, elapsedMs()), onLeak: record('leak') },
      { onEnd: record('end'), timers: world },
    )
    if (limitMs !== undefined) work.endWithin(limitMs)
    world.advance(2_000)
    work.checkIfFinished()
    world.advance(60_000)
    t.equal(events.join(', '), expected)
  })
}
