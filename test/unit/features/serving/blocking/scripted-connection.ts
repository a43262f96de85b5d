/** A stand-in for `BlockingConnection`, whose client sends given chunks. */

import type { BlockingConnection } from '../../../../../src/features/serving/blocking/connection.js'

export class ScriptedConnection {
  timeout = 30_000
  remoteAddress = '127.0.0.1'
  isReset = false
  readonly writes: string[] = []
  /** The timeout of each read and write. */
  readonly timeouts: number[] = []
  readonly #chunks: (string | Error)[]

  /** Each read returns or throws the next chunk. After the last one comes EOF. */
  constructor(chunks: readonly (string | Error)[]) {
    this.#chunks = [...chunks]
  }

  get asConnection(): BlockingConnection {
    return this as unknown as BlockingConnection
  }

  read(maxBytes = Number.POSITIVE_INFINITY): Buffer {
    this.timeouts.push(this.timeout)
    const chunk = this.#chunks.shift() ?? ''
    if (chunk instanceof Error) throw chunk
    if (chunk.length > maxBytes) this.#chunks.unshift(chunk.slice(maxBytes))
    return Buffer.from(chunk.slice(0, maxBytes))
  }

  write(data: Uint8Array | string): void {
    this.timeouts.push(this.timeout)
    this.writes.push(Buffer.from(data).toString())
  }

  writeWhileMoving(data: Uint8Array, idleTimeoutMs: number): void {
    this.timeout = idleTimeoutMs
    this.write(data)
  }

  recordHandlerError(): void {}

  end(): void {}

  reset(): void {
    this.isReset = true
  }
}
