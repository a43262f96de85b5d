/** Copies the body and the trailers of an HTTP/2 stream, and ends the copy only if it is whole. */

import type { Http2Stream, IncomingHttpHeaders } from 'node:http2'
import { isStreamOpen, resetStream } from '../../http/http2-endings.js'

export class StreamCopy {
  /** Whether the source's peer has sent END_STREAM. */
  #isComplete: boolean
  #trailers: IncomingHttpHeaders = {}
  #destination: Http2Stream | undefined
  readonly #source: Http2Stream

  /** Create it with the stream, because the end and the trailers may arrive at once. */
  constructor(source: Http2Stream) {
    this.#source = source
    this.#isComplete = source.state.remoteClose === 1
    source.once('trailers', (trailers) => {
      this.#trailers = trailers
    })
    // Node.js also emits `end` after a reset, even with an `rstCode` of 0. But only END_STREAM
    // ends the input of a stream that is still open.
    const { push } = source
    const pushAndDetectEnd = (chunk: unknown) => {
      const isEndStream = chunk === null && !this.#isComplete && isStreamOpen(source)
      const wantsMore = push.call(source, chunk)
      if (isEndStream) {
        this.#isComplete = true
        this.#finish()
      }
      return wantsMore
    }
    source.push = pushAndDetectEnd
  }

  /** `destination` must wait for trailers. */
  start(destination: Http2Stream): void {
    this.#destination = destination
    destination.once('wantTrailers', () => {
      try {
        destination.sendTrailers(this.#trailers)
      } catch {
        // Node.js accepts some fields that it refuses to send.
        resetStream(destination, 'Node.js cannot send the trailers')
      }
    })
    if (this.#isComplete) this.#finish()
    else this.#source.pipe(destination, { end: false })
  }

  /**
   * Hands over the rest at once, because Node.js discards it if the source's connection closes. The
   * flow control window bounds its size.
   */
  #finish(): void {
    const source = this.#source
    const destination = this.#destination
    if (destination === undefined) return
    source.unpipe(destination)
    const isWritable = isStreamOpen(destination) && destination.writable
    for (let chunk = source.read(); chunk !== null; chunk = source.read())
      if (isWritable) destination.write(chunk)
    if (isWritable) destination.end()
  }
}
