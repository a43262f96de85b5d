/** Addresses for test servers: free ports, and directories for Unix sockets. */

import { once } from 'node:events'
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { connectTo, type Endpoint } from '../clients/tcp.js'

/** Whether a connection to the endpoint succeeds. */
export async function isListening(endpoint: Endpoint): Promise<boolean> {
  const socket = connectTo(endpoint)
  const connected = once(socket, 'connect').then(Boolean, () => false)
  return connected.finally(() => socket.destroy())
}

/** Returns a port that is free now: `wanted`, or any if that is 0. Rejects if `wanted` is taken. */
export async function freePort(wanted = 0): Promise<number> {
  const server = createServer().listen(wanted, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await once(server.close(), 'close')
  return port
}

/** The first of `count` consecutive free ports, below the system's ephemeral port range. */
export async function freePorts(count = 1): Promise<number> {
  for (let firstPort = 20_000 + (process.pid % 500) * 20; firstPort < 32_000; firstPort += count) {
    const portProbes = Array.from({ length: count }, (_, i) => freePort(firstPort + i))
    if ((await Promise.allSettled(portProbes)).every(({ status }) => status === 'fulfilled'))
      return firstPort
  }
  throw new Error(`no ${count} free ports in a row`)
}

/**
 * A temporary directory whose path is short enough for Unix sockets, unlike tap's testdir. Removed
 * after the test.
 */
export function shortTempDirectory(t: Test): string {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'preforkd-')))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}
