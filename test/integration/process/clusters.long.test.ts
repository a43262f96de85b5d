/**
 * The cluster that programs see: their kids talk to each other and to a primary. For programs that
 * fork, see units.long.test.ts.
 */

import { fetchBody, fetchJson } from '../../support/clients/http.js'
import { waitUntil } from '../../support/harness/processes.js'
import { fixture, type TestServer, withServer } from '../../support/harness/test-server.js'

interface WorkerState {
  readonly id: number
  readonly isPrimary?: boolean
  readonly heard: readonly string[]
  readonly others?: readonly string[]
}

const ask = (served: TestServer, path = '') => fetchJson<WorkerState>(served, `/${path}`)

/** The state of each serving kid, sorted by worker id. */
async function askAll(testServer: TestServer, kids: number): Promise<WorkerState[]> {
  const states = new Map<number, WorkerState>()
  // With `pick: fair`, the kids take turns.
  for (let i = 0; i < kids * 2; i++) {
    const state = await ask(testServer)
    states.set(state.id, state)
  }
  return [...states.values()].sort((a, b) => a.id - b.id)
}

/** Repeats `askAll` until every kid has received a relayed message. */
async function askUntil(
  testServer: TestServer,
  kids: number,
  hasReceived: (kid: WorkerState) => boolean,
): Promise<WorkerState[]> {
  let states: WorkerState[] = []
  await waitUntil(async () => {
    states = await askAll(testServer, kids)
    return states.length === kids && states.every(hasReceived)
  }, 'all kids to receive the message')
  return states
}

const appOptions = (name: string) => ({
  app: fixture(`listening/${name}.cjs`),
  pick: 'fair' as const,
})

withServer(
  "cluster: a kid's message reaches the primary and every other kid exactly once",
  { ...appOptions('talks'), kids: 3 },
  async (t, served) => {
    const { id } = await ask(served, 'hello')
    const states = await askUntil(served, 3, (kid) => kid.id === id || kid.heard.length > 0)
    for (const kid of states) {
      const asPrimary = kid.isPrimary ? [`/hello of ${id}`] : []
      t.same([...kid.heard].sort(), [...(kid.id === id ? [] : ['/hello']), ...asPrimary].sort())
    }
    t.same(
      states.map(({ isPrimary, others }) => [isPrimary, others]),
      [
        [true, ['2', '3']],
        [false, undefined],
        [false, undefined],
      ],
      'the first kid is the primary, and knows the others',
    )
    await served.server.reload()
    await served.until(() => served.livePids.length === 3, 'old kids to end')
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
    `cluster: a message without a listener is logged once, with clusterPrimary ${clusterPrimary}`,
    {
      ...appOptions('sends-in-vain'),
      clusterPrimary,
      kids: 1,
      logs: [/^kid 1 calls process\.send, but there is no listener: \{"for":"nobody"\}$/],
    },
    async (t, served) => {
      await ask(served)
      await ask(served)
      await served.logged(/there is no listener/)
      t.equal(served.log.filter(({ msg }) => /there is no listener/.test(msg)).length, 1)
    },
  )

withServer(
  'messages off: the parent assigns no role, so each kid is a worker with its own id',
  { ...appOptions('talks'), kids: 2, messages: 'off' },
  async (t, served) => {
    const roles = (await askAll(served, 2)).map(({ id, isPrimary }) => [id, isPrimary])
    t.strictSame(roles, [
      [1, false],
      [2, false],
    ])
  },
)

withServer(
  'clusterPrimary off: no kid is the primary, and messages still reach the other kids',
  { ...appOptions('talks'), kids: 3, clusterPrimary: 'off' },
  async (t, served) => {
    const { id } = await ask(served, 'hello')
    const states = await askUntil(served, 3, (kid) => kid.id === id || kid.heard.length > 0)
    t.same(
      states.map(({ isPrimary, heard }) => [isPrimary, heard]),
      states.map((kid) => [false, kid.id === id ? [] : ['/hello']]),
    )
  },
)

withServer(
  'clusterPrimary off: the app never forks, and the kids option sizes the pool',
  { ...appOptions('forks'), env: { PORT: '8000' }, kids: 3, clusterPrimary: 'off' },
  async (t, served) => {
    t.match(await fetchBody(served), /^true \d/)
    t.equal(served.counters.spawns, 3)
  },
)
