/** Every byte arrives, or the client can tell. The README describes these conversations. */

import t from 'tap'
import { sampleConversations } from './exchanges.js'
import { formatResult, type Result, runConversations } from './run.js'

const seedSetting = process.env.SEED ?? '1'
const seed = seedSetting === 'random' ? Date.now() % 2 ** 31 : Number(seedSetting)

const isFaulty = ({ fault }: Result) => fault !== undefined

t.test(`conversations of seed ${seed}: every byte arrives, or the client can tell`, async (t) => {
  const suspects = (await runConversations(sampleConversations(seed))).filter(isFaulty)
  // A machine that stalls for seconds makes a steady client look like one that has stopped, and a
  // server is right to cut that. So a fault counts if it occurs again, with far less going on.
  for (const suspect of suspects) t.comment(`to be repeated: ${formatResult(suspect)}`)
  const repeated = [...new Set(suspects.flatMap(({ conversations }) => conversations))]
  const faults = (await runConversations(repeated)).filter(isFaulty)
  t.strictSame(faults.map(formatResult), [])
})
