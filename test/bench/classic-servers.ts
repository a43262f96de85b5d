/** The rows of the comparison with classic TCP servers, which its measurement and rendering share. */

import { fileURLToPath } from 'node:url'
import type { AppSpec } from './candidates.js'
import type { Server } from './results.js'

export interface ClassicRow {
  /** Unique, because it names the row's scenario. */
  readonly title: string
  readonly server: Server
  readonly spec: AppSpec
}

export interface ClassicTable {
  readonly title: string
  /** The first is the one to which all are compared. */
  readonly rows: readonly [ClassicRow, ...ClassicRow[]]
  /** The connections that are open at its end do not count, so slow servers need longer turns. */
  readonly turnSeconds: number
}

/** Where echo-program.c is compiled to. */
export const echoProgram = fileURLToPath(new URL('../../.results/echo-program', import.meta.url))

const echoApp = { file: 'echo-server.mjs', workers: 2 }

function preforkdRow(title: string, options: object): ClassicRow {
  return { title, server: 'preforkd', spec: { ...echoApp, options } }
}

const asArray = { program: [echoProgram] }
const inShell = { program: `'${echoProgram}'` }

export const classicTables: readonly ClassicTable[] = [
  {
    title: 'Preforked workers',
    turnSeconds: 0.25,
    rows: [
      { title: 'SCHED_NONE', server: 'cluster-none', spec: echoApp },
      { title: 'Net::Server::PreFork', server: 'net-server', spec: echoApp },
      preforkdRow('Handler', { handler: './echo-handler.mjs' }),
      preforkdRow('Blocking handler', { handler: './echo-blocking.mjs', blocking: 'on' }),
    ],
  },
  {
    title: 'A process per connection',
    turnSeconds: 1,
    rows: [
      { title: 'tcpserver', server: 'tcpserver', spec: echoApp },
      preforkdRow('Array', asArray),
      preforkdRow('Array, 2 kids with 4 slots', { ...asArray, kids: 2, slots: 4 }),
      preforkdRow('Array, 2 kids with 16 slots', { ...asArray, kids: 2, slots: 16 }),
      preforkdRow('Shell', inShell),
      preforkdRow('Shell, 2 kids with 16 slots', { ...inShell, kids: 2, slots: 16 }),
    ],
  },
]
