/** A scoreboard entry in plain memory, with the kid's side and the parent's. */

import {
  readEntry,
  type ScoreboardEntry,
} from '../../../../../src/features/monitoring/scoreboard/entry.js'
import { partOffset } from '../../../../../src/features/monitoring/scoreboard/file-layout.js'
import { EntryWriter } from '../../../../../src/features/monitoring/scoreboard/kid/entry-writer.js'
import { OutcomeWriter } from '../../../../../src/features/monitoring/scoreboard/kid/outcome-writer.js'
import {
  classifyStatus,
  readOutcomes,
} from '../../../../../src/features/monitoring/scoreboard/outcomes.js'
import { clientClosedStatus } from '../../../../../src/kid/runtime/requests.js'

export class KidEntry {
  readonly memory = new ArrayBuffer(partOffset.journal)
  readonly writer = new EntryWriter(this.memory)
  reportedFailures = 0
  readonly outcomes = new OutcomeWriter(this.memory, () => this.reportedFailures++)

  /** Records a finished request. */
  respond(
    status: number,
    { url = '/', durationMs = 1, ended: endedAt = performance.now() } = {},
  ): this {
    const startedAt = endedAt - durationMs
    const record = beginRequest(this.writer, startedAt, 'GET', url)
    this.writer.onResponseEnd(record, { startedAt, endedAt, status, method: 'GET', url })
    const outcome = status === clientClosedStatus ? undefined : classifyStatus(status)
    this.outcomes.endRequest(this.startRequest(url, startedAt), outcome, endedAt)
    return this
  }

  /** Opens a request in the outcome record. */
  startRequest(url: string, startedAt = performance.now()) {
    return this.outcomes.onRequest({ startedAt, method: 'GET', url, sentStatus: undefined }, 0)
  }

  readWithOutcomes() {
    return { ...this.read(), outcomes: readOutcomes(Buffer.from(this.memory, partOffset.outcomes)) }
  }

  read(): ScoreboardEntry {
    return readEntry(Buffer.from(this.memory)) as ScoreboardEntry
  }
}

/** Records the start of a request, and returns its record index. */
export function beginRequest(
  writer: EntryWriter,
  startedAt: number,
  method: string,
  url: string,
  id?: string,
  queuedMs?: number,
): number {
  return writer.onRequest({ startedAt, method, url, id, queuedMs })
}
