/**
 * Finds the user that listens on a loopback port. The parent checks this before it connects to an
 * address that a kid printed. Linux only.
 */

import { createReadStream } from 'node:fs'
import { loadBuiltinModule } from '../../common/builtins.js'

/** Enough for about 7,000 listeners. */
const maxReadBytes = 1_048_576
/** TCP_LISTEN in /proc/net/tcp, where listeners come before all connections. */
const tcpListenState = '0A'

/**
 * The uid that owns the listener on 127.0.0.1:`port`; undefined if there is none or it cannot be
 * determined.
 */
export async function findListenerUid(port: number): Promise<number | undefined> {
  const localAddress = `0100007F:${port.toString(16).toUpperCase().padStart(4, '0')}`
  const table = createReadStream('/proc/self/net/tcp', { end: maxReadBytes })
  try {
    for await (const row of loadBuiltinModule('readline').createInterface(table)) {
      const [rowNumber, local, , state, , , , uid] = row.trim().split(/\s+/)
      if (rowNumber === 'sl') continue
      if (state !== tcpListenState) return undefined
      if (local === localAddress) return Number(uid)
    }
  } catch {
    // This is not Linux.
  } finally {
    table.destroy()
  }
  return undefined
}
