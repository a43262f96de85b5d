/** The kid's side of the pipes in parent/kids/request-pipes.ts. */

import {
  maxAtomicWriteBytes,
  read,
  shouldRetryRead,
  waitForDescriptor,
  write,
} from '../../system/descriptors.js'

/** The timeout of one poll for the reply. Polling repeats until the parent replies or dies. */
const pollTimeoutMs = 1_000

/** Sends a line, and blocks until the reply has come. Returns undefined if the parent has died. */
export function sendRequestSync<Reply>(
  [requestFd, replyFd]: readonly [number, number],
  line: string,
): Reply | undefined {
  write(requestFd, Buffer.from(line))
  const chunks: Buffer[] = []
  while (chunks.at(-1)?.at(-1) !== 0x0a) {
    if (waitForDescriptor(replyFd, 'readable', pollTimeoutMs) !== 'ready') continue
    const buffer = Buffer.allocUnsafe(maxAtomicWriteBytes)
    const bytes = read(replyFd, buffer)
    if (bytes > 0) chunks.push(buffer.subarray(0, bytes))
    else if (!shouldRetryRead(bytes)) return undefined
  }
  return JSON.parse(Buffer.concat(chunks).toString())
}
