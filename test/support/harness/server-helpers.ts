/**
 * Common helpers for tests of whole servers: options, status checks, and clients that hold slots.
 */

import { test } from 'tap'
import type { Client } from '../clients/tcp.js'
import { fixture, type TestServer, withServer } from './test-server.js'

/** Options for a one-kid server with an app from test/support/fixtures/apps. */
export function httpApp(name: string) {
  const file = name.includes('.') ? name : `${name}.js`
  return { handler: fixture(`apps/${file}`), protocol: 'http', kids: 1 } as const
}

/** Like `withServer`, but skips the test if there is a reason. */
export function withServerUnless(
  skip: string | false,
  ...args: Parameters<typeof withServer>
): void {
  if (skip === false) withServer(...args)
  else void test(args[0], { skip }, () => {})
}

/** Whether all kids are idle and hold no connection. */
export function isIdle({ server }: TestServer): boolean {
  return server.status().kids.every(({ state, held }) => state === 'idle' && held === 0)
}

/** Opens `count` clients that have had a response and still hold their slots. */
export async function openHoldingClients(testServer: TestServer, count: number): Promise<Client[]> {
  const clients = Array.from({ length: count }, () => testServer.client())
  await Promise.all(clients.map(({ answered }) => answered))
  return clients
}
