/** The servers under test, with pools so small that clients have to wait. */

import { fileURLToPath } from 'node:url'

const relativePath = (path: string) => fileURLToPath(new URL(path, import.meta.url))

export interface Pool {
  readonly name: string
  readonly args: readonly string[]
  /** How many requests a kid serves at once. */
  readonly slots: number
  /** A client holds its slot for as long as it is connected, and so sends only one request. */
  readonly byConnection: boolean
  readonly secure: boolean
  readonly hasWebSockets: boolean
}

const httpPoolDefaults = { slots: 3, byConnection: false, secure: false, hasWebSockets: false }
const programPoolDefaults = {
  ...httpPoolDefaults,
  slots: Number.POSITIVE_INFINITY,
  hasWebSockets: true,
}
const pem = relativePath('../../support/fixtures/listening/localhost.pem')

export const pools: readonly Pool[] = [
  {
    ...httpPoolDefaults,
    name: 'connections',
    slots: 1,
    byConnection: true,
    args: ['--handler', relativePath('app/handler.mjs'), '--listen', '127.0.0.1:0'],
  },
  {
    ...httpPoolDefaults,
    name: 'requests',
    args: [
      '--protocol',
      'http',
      '--slots',
      `${httpPoolDefaults.slots}`,
      '--handler',
      relativePath('app/http.mjs'),
      '--listen',
      '127.0.0.1:0',
    ],
  },
  { ...programPoolDefaults, name: 'program', args: [relativePath('app/server.mjs'), '0'] },
  {
    ...programPoolDefaults,
    name: 'TLS',
    secure: true,
    args: [relativePath('app/server.mjs'), '0', pem],
  },
]

/** The number of kids in each pool. */
export const kidsPerPool = 2
