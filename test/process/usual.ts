/** What many tests of whole servers need: options, a look at the scoreboard, and clients that hold slots. */

import { test } from 'tap'
import type { Client } from '../clients/tcp.js'
import { fixture, type Served, withServer } from '../harness/served.js'

/** The options of a server with one kid for an app under test/fixtures/apps. */
export function httpApp(name: string) {
  const file = name.includes('.') ? name : `${name}.js`
  return { handler: fixture(`apps/${file}`), protocol: 'http', kids: 1 } as const
}

/** As `withServer`, unless there is a reason to skip the test. */
export function withServerUnless(
  skip: string | false,
  ...args: Parameters<typeof withServer>
): void {
  if (skip === false) withServer(...args)
  else void test(args[0], { skip }, () => {})
}

/** Whether no kid has anything to do. */
export function isIdle({ server }: Served): boolean {
  return server.status().kids.every(({ state, held }) => state === 'idle' && held === 0)
}

/** So many clients at once, each answered and held. */
export async function holding(served: Served, count: number): Promise<Client[]> {
  const clients = Array.from({ length: count }, () => served.client())
  await Promise.all(clients.map(({ answered }) => answered))
  return clients
}
