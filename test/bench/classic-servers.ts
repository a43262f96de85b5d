/** The tables that compare ways to serve TCP, which their measurement and rendering share. */

import { fileURLToPath } from 'node:url'
import type { AppSpec } from './candidates.js'
import { type Server, serverNames } from './results.js'
import { clientCount } from './wrk.js'

export interface ClassicRow {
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
  readonly clients: number
  /** Only for lasting processes, because the CPU time of one that has exited is not read. */
  readonly measuresCpu?: boolean
}

export interface DistantTable extends ClassicTable {
  /** Of a response. */
  readonly bytes: number
}

export function rowScenario(table: ClassicTable, rowTitle: string): string {
  return `${table.title}: ${rowTitle}`
}

/** Where echo-program.c is compiled to. */
export const echoProgram = fileURLToPath(new URL('../../.results/echo-program', import.meta.url))

const echoApp = { file: 'echo-server.mjs', workers: 2 }

function preforkdRow(title: string, options: object): ClassicRow {
  return { title, server: 'preforkd', spec: { ...echoApp, options } }
}

const asArray = { program: [echoProgram] }
const inShell = { program: `'${echoProgram}'` }

const handler = { handler: './echo-handler.mjs' }
const blockingHandler = { handler: './echo-blocking.mjs', blocking: 'on' }

export const defaultProgramRow = preforkdRow('Array', asArray)

export const sizedProgramRows = [
  [1, 16],
  [2, 4],
  [2, 16],
  [4, 4],
].map(([kids, slots]) => {
  const flags = `\`--kids ${kids} --slots ${slots}\``
  return { ...preforkdRow(`Array, ${flags}`, { ...asArray, kids, slots }), flags }
})

export const programTable: ClassicTable = {
  title: 'A process per connection',
  turnSeconds: 1,
  clients: clientCount,
  rows: [
    { title: 'tcpserver', server: 'tcpserver', spec: echoApp },
    defaultProgramRow,
    ...sizedProgramRows,
    preforkdRow('Array, `--slots 1`', { ...asArray, slots: 1 }),
    preforkdRow('Shell', inShell),
  ],
}

export const handlerRow = preforkdRow('Handler', { ...handler, kids: echoApp.workers })

export const blockingHandlerRow = preforkdRow('Blocking handler', {
  ...blockingHandler,
  kids: echoApp.workers,
})

export const workerRows: ClassicTable['rows'] = [
  { title: serverNames['cluster-none'], server: 'cluster-none', spec: echoApp },
  { title: serverNames['cluster-rr'], server: 'cluster-rr', spec: echoApp },
  { title: serverNames['net-server'], server: 'net-server', spec: echoApp },
  handlerRow,
  blockingHandlerRow,
  preforkdRow('Handler, default pool', handler),
]

function workerTable(clients: number): ClassicTable {
  const title = `Preforked, ${clients} clients`
  return { title, turnSeconds: 0.25, clients, measuresCpu: true, rows: workerRows }
}

export const workerTables = [workerTable(clientCount), workerTable(4)] as const

export const classicTables: readonly ClassicTable[] = [...workerTables, programTable]

export const clientTables = [
  { kids: 2, clients: 1 },
  { kids: 2, clients: 4 },
  { kids: 2, clients: 32 },
  { kids: 8, clients: 32 },
].map(
  ({ kids, clients }): ClassicTable => ({
    title: `${kids} workers, ${clients} ${clients === 1 ? 'client' : 'clients'}`,
    turnSeconds: 0.25,
    clients,
    rows: [
      { title: 'SCHED_NONE', server: 'cluster-none', spec: { ...echoApp, workers: kids } },
      preforkdRow('Handler', { ...handler, kids }),
      preforkdRow('Blocking handler', { ...blockingHandler, kids }),
    ],
  }),
)

export const roundTripMs = 50

export const distantRows: ClassicTable['rows'] = [
  { title: 'node', server: 'ports', spec: { file: 'download-server.mjs', workers: 1 } },
  preforkdRow('TCP handler', { kids: 2, handler: './download-handler.mjs' }),
  preforkdRow('HTTP handler', { kids: 2, handler: './download-http.mjs', protocol: 'http' }),
  preforkdRow('Blocking handler', { kids: 2, handler: './download-blocking.mjs', blocking: 'on' }),
]

export const distantTables: readonly DistantTable[] = [
  { title: '100 bytes, 32 clients', bytes: 100, clients: 32, turnSeconds: 1, rows: distantRows },
  { title: '200 kB, 32 clients', bytes: 200_000, clients: 32, turnSeconds: 2, rows: distantRows },
  { title: '20 MB, one download', bytes: 20e6, clients: 1, turnSeconds: 0, rows: distantRows },
]

const holdingHandler = { handler: './echo-or-hold.mjs', kids: 2, maxDetached: 10_000 }

export const perClientTables = [0, 10_000].map((openCount) => ({
  title: `${openCount.toLocaleString('en-US')} other connections`,
  openCount,
  turnSeconds: 0.25,
  clients: 1,
  rows: [
    preforkdRow('the default', holdingHandler),
    preforkdRow('`maxPerClient: 8`', { ...holdingHandler, maxPerClient: 8 }),
  ] as const,
}))
