/** What slow clients may cost another client, and the shutdown code, in a drain: nothing. */

import { isAlive, waitUntil } from '../../../support/harness/processes.js'
import type { Conversation } from './exchanges.js'
import { judge, type Records } from './judge.js'
import type { ConversationServer } from './server.js'

/** Holds conversations. `onBegun` runs once all have reached the app, and slow clients wait for it. */
type Hold = (group: readonly Conversation[], onBegun?: () => Promise<void>) => Promise<Records[]>

/** A slow client needs 37 s. The drain needs 8 s, and the rest is for a busy machine. */
const maxOutageMs = 25_000

/**
 * Drains the server while the slow clients read. One other client is in the middle of its answer,
 * and in a reload a further one connects. Returns the slow clients' records, and the others' faults.
 */
export async function holdWithSecondParty(
  server: ConversationServer,
  slowGroup: readonly Conversation[],
  hold: Hold,
): Promise<{ records: Records[]; faults: string[] }> {
  const first = slowGroup[0] as Conversation
  const other: Conversation = {
    ...first,
    client: {},
    plan: { ...first.plan, answer: 1_000, send: 'halves', quietMs: 1_000 },
  }
  const isStop = first.plan.setting === 'shared stop'
  const oldKids = server.kids
  const faults: string[] = []

  async function serveOther(who: string, onBegun?: () => Promise<void>) {
    const startedAt = performance.now()
    const [records] = await hold([other], onBegun)
    const { fault } = judge(other, records as Records)
    if (fault !== undefined) faults.push(`for ${who}, ${fault}`)
    if (performance.now() - startedAt > maxOutageMs) faults.push(`${who} waits for the slow one`)
  }

  const records = await hold(slowGroup, async () => {
    await serveOther('a running request', async () => server.signal(isStop ? 'SIGTERM' : 'SIGHUP'))
    if (!isStop) await serveOther('a new client')
    await waitUntil(() => !oldKids.some(isAlive), 'the old kid to exit', 120_000)
  })
  await (isStop ? server.ended : server.logged(/^reloaded:/))
  const output = `${server.stdout}${server.stderr}`
  if (first.way.file !== 'program' && !output.includes('the shutdown code has finished'))
    faults.push('the shutdown code is cut')
  faults.push(...server.lines(/^the shutdown is out of time/))
  return { records, faults }
}
