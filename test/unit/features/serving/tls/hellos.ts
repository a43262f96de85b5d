/** Real ClientHello messages, and a way to split them into other TLS records. */

import { Duplex } from 'node:stream'
import { type ConnectionOptions, connect } from 'node:tls'

/** Captures the ClientHello of a node:tls client, without a network. */
export function captureClientHello(options: ConnectionOptions): Promise<Buffer> {
  return new Promise((resolve) => {
    const pieces: Buffer[] = []
    const socket = new Duplex({
      read() {},
      write(piece, _, done) {
        if (pieces.push(piece) === 1) setImmediate(() => resolve(Buffer.concat(pieces)))
        done()
      },
    })
    connect({ socket, ...options })
  })
}

/** Re-frames the message into records of these sizes, plus one for the remainder. */
export function splitIntoRecords(hello: Buffer, sizes: readonly number[]): Buffer {
  const message = hello.subarray(5)
  const records: Buffer[] = []
  let offset = 0
  for (const size of [...sizes, message.length]) {
    const content = message.subarray(offset, offset + size)
    const head = Buffer.from([22, 3, 1, content.length >> 8, content.length & 255])
    records.push(head, content)
    offset += content.length
  }
  return Buffer.concat(records)
}
