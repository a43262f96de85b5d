/** Group B: kids whose journal has garbage, while other kids serve. */

import assert from 'node:assert/strict'
import { readdirSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import {
  partOffset,
  scoreboardFileSize,
} from '../../../../src/features/monitoring/scoreboard/file-layout.js'
import { journalCapacity, journalSizeBytes } from '../../../../src/protocol/journal.js'
import type { Row } from '../row.js'
import type { Server } from '../server.js'
import type { TestBed } from '../test-bed.js'

const pathOf = (name: string) => fileURLToPath(new URL(`../${name}`, import.meta.url))

const skipColumns = {
  TLS: 'the app chooses its own address',
  program: 'the row always runs an app',
  reload: 'the row needs its original kids',
  upgrade: 'the row needs its original parent',
}

/** Starts two kids of an app, and returns one that has a client, with the path of its file. */
async function serveApp(testBed: TestBed) {
  const app = { app: pathOf('app.js'), appArgs: [pathOf('handler.js'), 'tcp'], listen: 'program' }
  const server = await testBed.serve({ ...app, kids: 2 })
  const client = server.client('keep')
  const hasClient = ({ held, parked }: { held: number; parked: number }) => held + parked > 0
  const { kids } = await server.waitForStatus(({ kids }) => kids.some(hasClient), 'a client')
  const pid = kids.find(hasClient)?.pid as number
  return { server, client, pid, file: findScoreboardFile(server, pid) }
}

/** The kid has closed its descriptor, so find the parent's by the inode that the kid has mapped. */
function findScoreboardFile({ pid: parent }: Server, kid: number): string {
  const mappings = readFileSync(`/proc/${kid}/maps`, 'utf8')
  const file = readdirSync(`/proc/${parent}/fd`)
    .map((fd) => `/proc/${parent}/fd/${fd}`)
    .find((path) => {
      const { ino, size } = statSync(path, { throwIfNoEntry: false }) ?? {}
      return size === scoreboardFileSize && mappings.includes(` ${ino} `)
    })
  assert.ok(file, `kid ${kid} has a journal`)
  return file
}

export const journalRows: readonly Row[] = [
  {
    number: 122,
    group: 'B',
    part: 'garbage',
    fault: 'a kid scribbles in its journal',
    inject: 'random bytes in the ring, and a count that names them',
    quick: true,
    skipColumns,
    async run(testBed) {
      const { server, client, pid, file } = await serveApp(testBed)
      const journal = Buffer.from(
        Array.from({ length: journalSizeBytes }, () => testBed.randomInt(0, 255)),
      )
      journal.writeUInt16LE(testBed.randomInt(10, 2 * journalCapacity))
      const entry = readFileSync(file).subarray(0, partOffset.journal)
      writeFileSync(file, Buffer.concat([entry, journal]), { flag: 'r+' })
      const { reason, detail } = await server.waitForEvent('kill')
      assert.match(`${reason}: ${detail}`, /^protocol: its journal /)
      await server.waitForEvent('gone', (kid) => kid.pid === pid)
      assert.notEqual(await client.ended, 'ok')
      assert.equal(await server.client().ended, 'ok')
      await server.waitForEvent('idle', () => true, 3)
      assert.deepEqual((await server.status()).counters.kills, { protocol: 1 })
    },
  },
  {
    number: 122,
    group: 'B',
    part: 'truncated',
    fault: 'a kid scribbles in its journal',
    inject: 'its file is truncated, so the kid gets SIGBUS',
    skipColumns,
    async run(testBed) {
      const { server, client, pid, file } = await serveApp(testBed)
      truncateSync(file)
      // The parent reads the journal for a status, and the kid writes the file when it wakes up.
      await server.status()
      client.release()
      await server.waitForEvent('gone', (kid) => kid.pid === pid)
      await client.ended
      assert.equal(await server.client().ended, 'ok')
      await server.waitForEvent('idle', () => true, 3)
    },
  },
]
