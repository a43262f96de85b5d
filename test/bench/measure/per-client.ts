/** Measures what `maxPerClient` adds to a connection, while many others are open. */

import { fileURLToPath } from 'node:url'
import type { Bench } from '../bench.js'
import { perClientTables } from '../classic-servers.js'
import { compileEchoClient } from '../echo-client.js'
import { startProgram, stopProgram } from '../servers.js'
import { measureEcho, withRows } from './classic.js'

const holdClient = fileURLToPath(new URL('../hold-client.mjs', import.meta.url))

export async function measurePerClient(bench: Bench): Promise<void> {
  compileEchoClient()
  for (const table of perClientTables) {
    await withRows(bench, table.rows, async (running) => {
      const holders = running.map(({ app }) =>
        startProgram([process.execPath, holdClient, `${app.port}`, `${table.openCount}`]),
      )
      try {
        for (const holder of holders) await holder.waitForOutput('holding')
        await measureEcho(bench, table, running)
        if (holders.some(({ exit }) => exit)) throw new Error('a held connection has closed')
      } finally {
        for (const holder of holders) await stopProgram(holder)
      }
    })
  }
}
