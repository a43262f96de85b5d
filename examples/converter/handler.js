// Converts an upload from gzip to Brotli, with limits on time and memory. Start it with:
//
//   npx preforkd --config examples/converter/preforkd.config.mjs

import { buffer } from 'node:stream/consumers'
import { brotliCompressSync, gunzipSync } from 'node:zlib'

/** @type {import('preforkd').Handler} */
export default async function handle(socket, kid) {
  // The socket's default iterator would destroy it at the end of the upload.
  const upload = await buffer(socket.iterator({ destroyOnReturn: false }))
  // A port check is not a failed job.
  if (upload.length === 0) return void socket.end()
  // The log shows this if the kid is killed.
  kid.label(`${upload.length} bytes from ${socket.remoteAddress}`)
  // This blocks only this kid. A small upload can take minutes, or unpack to gigabytes.
  socket.end(brotliCompressSync(gunzipSync(upload)))
}
