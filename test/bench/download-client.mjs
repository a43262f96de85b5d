/**
 * Usage: download-client.mjs HOST PORT CLIENTS SECONDS BYTES. Prints the throughput as JSON. Each
 * client finishes its last download and has a rate of its own, because distant clients move in step
 * and a count at a deadline would jump.
 */

import { connect } from 'node:net'

const host = process.argv[2]
const [port, clients, seconds, bytes] = process.argv.slice(3).map(Number)
const onread = { buffer: Buffer.allocUnsafe(256 * 1024), callback: () => true }
const result = { requests: 0, perSecond: 0, failed: 0 }

function download() {
  return new Promise((resolve) => {
    const socket = connect({ host, port, onread }).on('error', () => {})
    socket.on('close', (hadError) => resolve(!hadError && socket.bytesRead >= bytes))
    socket.write(`GET /${bytes} HTTP/1.1\r\nHost: bench\r\nConnection: close\r\n\r\n`)
  })
}

async function runClient() {
  const startedAt = performance.now()
  const elapsedSeconds = () => (performance.now() - startedAt) / 1_000
  let count = 0
  do {
    if (await download()) count++
    else result.failed++
  } while (elapsedSeconds() < seconds)
  result.requests += count
  result.perSecond += count / elapsedSeconds()
}

await Promise.all(Array.from({ length: clients }, runClient))
console.log(JSON.stringify(result))
