/** Writes a kid's connection record. */

import type { ConnectionOutcome } from '../../../../kid/runtime/connection-outcomes.js'
import {
  connectionFieldIndex,
  connectionRecordBytes,
  connectionRecordOffset,
} from '../connection-record.js'

/** `memory` is the kid's scoreboard file. Returns the function that counts a connection. */
export function createConnectionWriter(
  memory: ArrayBuffer,
  onFailure: () => void,
): (outcome: ConnectionOutcome) => void {
  const fields = new Float64Array(memory, connectionRecordOffset, connectionRecordBytes / 8)
  const { isUsed, history, lastEndedAt } = connectionFieldIndex
  fields[isUsed] = 1
  return (outcome) => {
    const index = connectionFieldIndex[outcome]
    fields[index] = (fields[index] as number) + 1
    if (outcome === 'abandoned') return
    fields[history] = (((fields[history] as number) << 1) | Number(outcome === 'failed')) >>> 0
    fields[lastEndedAt] = Date.now()
    if (outcome === 'failed') onFailure()
  }
}
