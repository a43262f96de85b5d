/** Where servers listen: ports that are free, and folders for sockets. */

import { once } from 'node:events'
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { connectTo, type Place } from '../clients/tcp.js'

/** Whether somebody listens there. */
export async function accepts(place: Place): Promise<boolean> {
  const socket = connectTo(place)
  const connected = once(socket, 'connect').then(Boolean, () => false)
  return connected.finally(() => socket.destroy())
}

/** A port that nobody has at present: this one, or any. Rejects if this one is taken. */
export async function freePort(wanted = 0): Promise<number> {
  const server = createServer().listen(wanted, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await once(server.close(), 'close')
  return port
}

/** The first of so many free ports in a row, outside the range from which the system gives them to others. */
export async function freePorts(count = 1): Promise<number> {
  for (let first = 20_000 + (process.pid % 500) * 20; first < 32_000; first += count) {
    const tried = Array.from({ length: count }, (_, i) => freePort(first + i))
    if ((await Promise.allSettled(tried)).every(({ status }) => status === 'fulfilled'))
      return first
  }
  throw new Error(`no ${count} free ports in a row`)
}

/** An empty directory with a path short enough for sockets, which tap's own testdir is not; removed after the test. */
export function shortDirectory(t: Test): string {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'preforkd-')))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}
