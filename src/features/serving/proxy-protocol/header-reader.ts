/** Takes a PROXY header from a descriptor, and leaves every later byte in the kernel. */

import { read, shouldRetryRead, tryPeek } from '../../../system/descriptors.js'
import { maxHeaderBytes, type ProxiedAddresses, parseProxyHeader } from './parse.js'

/** Shared by all connections: data is copied out before the next call. */
const peekBuffer = Buffer.allocUnsafeSlow(maxHeaderBytes)

/** Why a connection without a complete header is refused. */
export const closedEarlyReason = 'it closed before sending a complete PROXY header'

/** Whether an untrusted peer has sent anything yet, unlike a health check. Never blocks. */
export function hasSentData(fd: number): boolean {
  return tryPeek(fd, peekBuffer) > 0
}

/** A handler may pass its descriptor to a child process, which cannot get bytes that we have read. */
export class ProxyHeaderReader {
  readonly #fd: number
  #consumed: Buffer = Buffer.alloc(0)

  constructor(fd: number) {
    this.#fd = fd
  }

  /** Never blocks or throws. After `more`, call it again when the descriptor is readable. */
  read(): 'more' | { readonly refusal: string } | { readonly addresses: ProxiedAddresses } {
    for (;;) {
      const peekedBytes = tryPeek(this.#fd, peekBuffer)
      if (shouldRetryRead(peekedBytes)) return 'more'
      if (peekedBytes <= 0) return { refusal: closedEarlyReason }
      const bytes = Buffer.concat([this.#consumed, peekBuffer.subarray(0, peekedBytes)])
      const parsed = parseProxyHeader(bytes)
      const headerEnd = parsed === 'more' || 'error' in parsed ? bytes.length : parsed.headerLength
      const count = headerEnd - this.#consumed.length
      // These bytes have arrived, so only a reset makes the read fail.
      if (read(this.#fd, peekBuffer.subarray(0, count)) !== count)
        return { refusal: closedEarlyReason }
      if (parsed === 'more') this.#consumed = bytes
      else if ('error' in parsed)
        return { refusal: `it did not send a valid PROXY header: ${parsed.error}` }
      else return parsed
    }
  }
}
