/** The cluster that programs see: their kids talk to each other and to a primary. For programs that fork, see units.test.ts. */

import { bodyOf, jsonOf } from '../clients/http.js'
import { until } from '../harness/processes.js'
import { fixture, type Served, withServer } from '../harness/served.js'

interface Told {
  readonly id: number
  readonly isPrimary?: boolean
  readonly heard: readonly string[]
  readonly others?: readonly string[]
}

const ask = (served: Served, path = '') => jsonOf<Told>(served, `/${path}`)

/** The state of each serving kid, sorted by worker id. */
async function askAll(served: Served, kids: number): Promise<Told[]> {
  const told = new Map<number, Told>()
  // With `pick: fair`, the kids take turns.
  for (let i = 0; i < kids * 2; i++) {
    const one = await ask(served)
    told.set(one.id, one)
  }
  return [...told.values()].sort((a, b) => a.id - b.id)
}

/** Repeats `askAll` until every kid has received a relayed message. */
async function askUntil(
  served: Served,
  kids: number,
  hasHeard: (kid: Told) => boolean,
): Promise<Told[]> {
  let told: Told[] = []
  await until(async () => {
    told = await askAll(served, kids)
    return told.length === kids && told.every(hasHeard)
  }, 'all kids to receive the message')
  return told
}

const fixtures = (name: string) => ({
  app: fixture(`listening/${name}.cjs`),
  pick: 'fair' as const,
})

withServer(
  "cluster: a kid's message reaches the primary and every other kid exactly once",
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
      'after a reload the first new kid is the primary, and no id is reused',
    )
  },
)

for (const clusterPrimary of ['on', 'off'] as const)
  withServer(
    `a message that nobody takes is named once, with clusterPrimary ${clusterPrimary}`,
    {
      ...fixtures('sends-in-vain'),
      clusterPrimary,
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
  'with clusterPrimary off no kid is the primary, and messages still reach the others',
  { ...fixtures('talks'), kids: 3, clusterPrimary: 'off' },
  async (t, served) => {
    const { id } = await ask(served, 'hello')
    const told = await askUntil(served, 3, (kid) => kid.id === id || kid.heard.length > 0)
    t.same(
      told.map(({ isPrimary, heard }) => [isPrimary, heard]),
      told.map((kid) => [false, kid.id === id ? [] : ['/hello']]),
    )
  },
)

withServer(
  'with clusterPrimary off the branch that forks never runs, and kids sizes the pool',
  { ...fixtures('forks'), env: { PORT: '8000' }, kids: 3, clusterPrimary: 'off' },
  async (t, served) => {
    t.match(await bodyOf(served), /^true \d/)
    t.equal(served.counters.spawns, 3)
  },
)
