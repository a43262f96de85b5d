/** The memory of the parent and its kids while clients create a million sessions. */

import { readFileSync } from 'node:fs'
import { Connection, fetchJson } from '../../support/clients/http.js'
import { check, kidCount, mapConcurrently, type Rig, type Scenario, withRig } from './rig.js'

const sessionCount = 1_000_000
/** The table is full after about a third of them. */
const sampleCount = 5
const batchSize = 100
const concurrency = 8
/** Between the second sample and the last. One byte per session would be 0.6 MB. */
const maxHeapGrowthMb = 0.5
const maxRssGrowthMb = 8

export const millionSessions: Scenario = (folder) => {
  const options = { app: ['minimal.mjs'], flags: ['--node-args=--expose-gc', '--pick', 'fair'] }
  return withRig(folder, options, async (rig) => {
    const samples: Sample[] = []
    let relayedCount = 0
    for (let index = 0; index < sampleCount; index++) {
      await mapConcurrently(sessionCount / sampleCount / batchSize / 10, concurrency, async () => {
        relayedCount += await createAndUseSessions(rig)
      })
      samples.push(await takeSample(rig))
    }
    const [, early, ...later] = samples as [Sample, Sample, ...Sample[]]
    const last = later.at(-1) as Sample
    const list = (name: keyof Sample) => samples.map((each) => each[name].toFixed(1)).join(' ')
    const figures = `MB after each ${sessionCount / sampleCount} sessions: heap of a kid ${list('kidHeap')}, its RSS ${list('kidRss')}, RSS of the parent ${list('parentRss')}; ${relayedCount} requests relayed`
    check(last.kidHeap - early.kidHeap < maxHeapGrowthMb, `the heap grows; ${figures}`)
    for (const name of ['kidRss', 'parentRss'] as const)
      check(last[name] - early[name] < maxRssGrowthMb, `the RSS grows; ${figures}`)
    return figures
  })
}

/** Creates 10 batches of sessions, and uses some on another connection. Returns the relayed count. */
async function createAndUseSessions({ server }: Rig): Promise<number> {
  let relayedCount = 0
  for (let batch = 0; batch < 10; batch++) {
    const [creator, user] = [new Connection(server), new Connection(server)]
    const request = { method: 'POST', path: '/mcp' }
    const results = await Promise.all(
      Array.from({ length: batchSize }, () => creator.request(request)),
    )
    // A busy kid may close a connection in the middle of a pipeline.
    for (const [index, { failed }] of results.entries()) {
      if (failed === undefined) continue
      const connection = new Connection(server)
      results[index] = await connection.request(request)
      await connection.disconnect()
    }
    const { text: userPid } = await user.request('/')
    for (const { headers, text: ownerPid } of results.slice(0, 3)) {
      if (!user.isReusable) break
      const sessionHeaders = { 'Mcp-Session-Id': headers['mcp-session-id'] ?? '' }
      const { text } = await user.request({ path: '/', headers: sessionHeaders })
      check(text === ownerPid, 'a new session was not found')
      relayedCount += Number(userPid !== ownerPid)
    }
    await Promise.all([creator.disconnect(), user.disconnect()])
  }
  return relayedCount
}

/** In MB, and for kids the average. */
interface Sample {
  readonly kidHeap: number
  readonly kidRss: number
  readonly parentRss: number
}

async function takeSample({ server }: Rig): Promise<Sample> {
  type Usage = NodeJS.MemoryUsage & { pid: string }
  const usageByPid = new Map<string, Usage>()
  while (usageByPid.size < kidCount) {
    const usage = await fetchJson<Usage>(server, '/memory')
    usageByPid.set(usage.pid, usage)
  }
  const averageMb = (name: 'heapUsed' | 'rss') =>
    [...usageByPid.values()].reduce((sum, usage) => sum + usage[name], 0) / kidCount / 1e6
  const parentKb = /VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${server.pid}/status`, 'utf8'))?.[1]
  return {
    kidHeap: averageMb('heapUsed'),
    kidRss: averageMb('rss'),
    parentRss: (Number(parentKb) * 1_024) / 1e6,
  }
}
