/** The cluster that programs see: their kids talk to each other and to a primary, and some programs fork. */

import { bodyOf, jsonOf } from '../clients/http.js'
import { until } from '../harness/processes.js'
import { fixture, type Served, withServer } from '../harness/served.js'

interface Told {
  readonly id: number
  readonly isPrimary?: boolean
  readonly heard: readonly string[]
  readonly others?: readonly string[]
  readonly NAME?: string
  readonly index?: string
}

const ask = (served: Served, path = '') => jsonOf<Told>(served, `/${path}`)

/** What each kid says that serves, by its number in the cluster. */
async function askAll(served: Served, kids: number): Promise<Told[]> {
  const told = new Map<number, Told>()
  // With `pick: fair`, each has its turn.
  for (let i = 0; i < kids * 2; i++) {
    const one = await ask(served)
    told.set(one.id, one)
  }
  return [...told.values()].sort((a, b) => a.id - b.id)
}

/** The same, once all have heard something that other processes pass on. */
async function askUntil(
  served: Served,
  kids: number,
  hasHeard: (kid: Told) => boolean,
): Promise<Told[]> {
  let told: Told[] = []
  await until(async () => {
    told = await askAll(served, kids)
    return told.length === kids && told.every(hasHeard)
  }, 'all to have heard it')
  return told
}

const fixtures = (name: string) => ({
  app: fixture(`listening/${name}.cjs`),
  pick: 'fair' as const,
})

withServer(
  'what one kid of a program sends reaches the primary and all others, once',
  { ...fixtures('talks'), kids: 3 },
  async (t, served) => {
    const { id } = await ask(served, 'hello')
    const told = await askUntil(served, 3, (kid) => kid.id === id || kid.heard.length > 0)
    for (const kid of told) {
      const asPrimary = kid.isPrimary ? [`/hello of ${id}`] : []
      t.same([...kid.heard].sort(), [...(kid.id === id ? [] : ['/hello']), ...asPrimary].sort())
    }
    t.same(
      told.map(({ isPrimary, others }) => [isPrimary, others]),
      [
        [true, ['2', '3']],
        [false, undefined],
        [false, undefined],
      ],
      'the first kid is the primary, and knows the others',
    )
    await served.server.reload()
    await served.until(() => served.living.length === 3, 'old kids to end')
    t.same(
      (await askAll(served, 3)).map((kid) => [kid.id, kid.isPrimary]),
      [
        [4, true],
        [5, false],
        [6, false],
      ],
      'after a reload its successor is, and no number is given twice',
    )
  },
)

withServer(
  'a message that nobody takes is named once',
  {
    ...fixtures('sends-in-vain'),
    kids: 1,
    logs: [/^kid 1 sends messages by process\.send that nobody takes: \{"for":"nobody"\}$/],
  },
  async (t, served) => {
    await ask(served)
    await ask(served)
    await served.logged(/nobody takes/)
    t.equal(served.log.filter(({ msg }) => /nobody takes/.test(msg)).length, 1)
  },
)

withServer(
  'a program that forks is its own primary, and the kids are what it has forked',
  {
    ...fixtures('forks-as-told'),
    kids: 2,
    logs: [/^kid \d ended with exit code 1/, /^kid \d died/],
  },
  async (t, served) => {
    const [first, second] = await askAll(served, 2)
    t.match(first, { id: 2, NAME: 'a', index: '0' })
    t.match(second, { id: 3, NAME: 'b', index: '1' })
    await served.logged(/^listening 3 127\.0\.0\.1$/)
    const figures = await served.logged(/^figures \d+$/)
    t.equal(await bodyOf(Number(figures.msg.split(' ')[1])), 'of the primary')

    const { id } = await ask(served, 'hello')
    const both = await askUntil(served, 2, ({ heard }) => heard.length > 0)
    t.same(
      both.map(({ heard }) => heard),
      [[`/hello from ${id}`], [`/hello from ${id}`]],
    )

    await ask(served, 'exit').catch(() => {})
    await served.logged(/^exit \d 1 /)
    await served.logged(/^successor 4$/)
    await served.logged(/^listening 4 127\.0\.0\.1$/)

    await served.server.reload()
    await served.until(() => served.living.length === 3, 'old kids to end')
    t.same(
      (await askAll(served, 2)).map(({ id, NAME }) => [id, NAME]),
      [
        [6, 'a'],
        [7, 'b'],
      ],
    )
    t.same(
      served.log.flatMap(({ msg }) => /^online (\d)$/.exec(msg)?.[1] ?? []).sort(),
      ['2', '3', '4', '6', '7'],
      'each primary hears only of its own generation',
    )
    t.equal(
      served.counters.spawns,
      7,
      'what the old primary does to its kids at its end changes nothing',
    )
  },
)
