/**
 * Usage: hold-client.mjs PORT COUNT. Keeps connections to served/echo-or-hold.mjs open, and exits if
 * one closes. Each has its own address, because the kernel merges the adjacent locks of one client.
 */

import { once } from 'node:events'
import { connect } from 'node:net'

const [port, count] = process.argv.slice(2).map(Number)
const concurrency = 16

async function holdConnections(first) {
  for (let index = first; index < count; index += concurrency) {
    const localAddress = `127.1.${index >> 8}.${index & 255}`
    const socket = connect({ host: '127.0.0.1', port, localAddress })
    socket.on('close', () => process.exit(1)).write('hold')
    await once(socket, 'data')
  }
}

await Promise.all(Array.from({ length: concurrency }, (_, first) => holdConnections(first)))
console.log('holding')
