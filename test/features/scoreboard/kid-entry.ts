/** A scoreboard entry in plain memory, with the kid's side and the parent's. */

import { type Entry, entrySize, readEntry } from '../../../src/features/scoreboard/entry.js'
import { EntryWriter } from '../../../src/features/scoreboard/kid/entry-writer.js'

export class KidEntry {
  readonly memory = new ArrayBuffer(entrySize)
  readonly writer = new EntryWriter(this.memory)

  /** Records a finished request. */
  respond(status: number, { url = '/', durationMs = 1, ended = performance.now() } = {}): this {
    const begun = ended - durationMs
    const record = this.writer.begin(begun, 'GET', url, undefined)
    this.writer.onResponseEnd(record, { begun, ended, status, method: 'GET', url })
    return this
  }

  read(): Entry {
    return readEntry(Buffer.from(this.memory)) as Entry
  }
}
