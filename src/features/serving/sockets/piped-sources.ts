/** The streams that a handler has piped to its socket. */

import type { Readable } from 'node:stream'

/** `open` while any source may still write. One that was unpiped counts as `ended`. */
export type SourceState = 'none' | 'open' | 'failed' | 'ended'

/** Adds no listener to a source, which many connections may share. */
export class PipedSources {
  #sources: Readable[] | undefined

  /** A new source replaces those that have failed, which Node.js never unpipes. */
  add(source: Readable): void {
    this.#sources = [...(this.#sources ?? []).filter(({ readable }) => readable), source]
  }

  delete(source: Readable): void {
    this.#sources = this.#sources?.filter((each) => each !== source)
  }

  get state(): SourceState {
    if (this.#sources === undefined) return 'none'
    if (this.#sources.some(({ readable }) => readable)) return 'open'
    return this.#sources.some(({ readableAborted }) => readableAborted) ? 'failed' : 'ended'
  }
}
