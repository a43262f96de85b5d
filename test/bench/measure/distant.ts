/** Compares handlers with plain node, for clients that are a long round trip away. */

import { fileURLToPath } from 'node:url'
import { type DistantLink, nearHost, openDistantLink } from '../../support/harness/distant-link.js'
import type { Bench } from '../bench.js'
import { type DistantTable, distantRows, distantTables, roundTripMs } from '../classic-servers.js'
import { runLoadGenerator } from '../wrk.js'
import { measureRows, withRows } from './classic.js'

const client = fileURLToPath(new URL('../download-client.mjs', import.meta.url))

export async function measureDistant(bench: Bench): Promise<void> {
  const link = await openDistantLink(roundTripMs)
  const rows = distantRows.map((row) => ({ ...row, spec: { ...row.spec, link } }))
  await withRows(bench, rows, async (running) => {
    for (const table of distantTables)
      await measureRows(bench, table, running, bench.plan.distant.rounds, (port) =>
        runDownloads(link, table, port),
      )
  }).finally(link.close)
}

function runDownloads({ far }: DistantLink, table: DistantTable, port: number) {
  const { clients, turnSeconds, bytes } = table
  const args = [...far, process.execPath, client, nearHost, port, clients, turnSeconds, bytes]
  return runLoadGenerator('nsenter', args.map(String), turnSeconds, JSON.parse)
}
